"""The benchmarks of scripts/bench. Each module has `add_options(parser)` and `run(rig, options)`, which returns the data for --json."""
