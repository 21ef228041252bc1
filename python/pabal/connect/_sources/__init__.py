"""The sources that come with pabal."""
