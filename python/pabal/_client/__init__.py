"""The parts of which producers, consumers and admin clients are made."""
