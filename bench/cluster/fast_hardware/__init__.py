"""The workloads of ceilings.py, and the code that measures them."""
