"""What pages show, read in the background. A subject of one page stands in its module."""
