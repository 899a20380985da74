"""The checks, previews and delivery of the records that the console produces."""
