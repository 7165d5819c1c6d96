"""Compares a benchmark's figures with their limits, and prints the totals that scripts/test reads."""


def verdict(*checks):
    """Each check is a description, a figure, and the most that it may be. Returns the exit status."""
    failed = [f"FAIL  {what}: {figure:.4g}, and the limit is {limit:g}" for what, figure, limit in checks if figure > limit]
    print(*failed, f"{len(checks) - len(failed)} passed, {len(failed)} failed", sep="\n")
    return int(bool(failed))
