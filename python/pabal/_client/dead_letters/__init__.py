"""Dead letters of services, queues, stream programs and connectors.

A record that is not handled either stops the work, or is copied to a topic for dead letters, with
headers that say where it came from. That topic does not expire. If the copy cannot be written, the
work stops. `pabal._client.dead_letters.redriving` sends the copies back.
"""
