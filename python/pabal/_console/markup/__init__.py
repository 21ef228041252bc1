"""What pages are made of: elements, small parts, tables, charts and forms."""
