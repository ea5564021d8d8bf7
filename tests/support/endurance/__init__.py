"""The parts of endurance_test.py and outage_test.py."""
