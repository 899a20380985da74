"""Recovery at startup, which restores every acknowledged record and drops incomplete writes."""
