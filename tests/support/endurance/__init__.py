"""The parts of tests/system/endurance_test.py."""
