"""The Helm chart and the operator."""
