"""Living in the user's process and machine: signals, forks, ports, folders, and the end."""
