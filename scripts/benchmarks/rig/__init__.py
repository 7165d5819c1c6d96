"""What the benchmarks share: clusters of either store, load generators, meters and tables."""
