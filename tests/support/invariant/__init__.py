"""The test of the messaging invariant. See docs/design/testing.md."""
