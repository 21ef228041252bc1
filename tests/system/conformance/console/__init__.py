"""Sessions with Kafka's console tools: their transcripts, and the clusters that they run on."""
