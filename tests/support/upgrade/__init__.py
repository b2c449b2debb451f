"""A network of two versions, and its workloads. See docs/design/testing.md."""
