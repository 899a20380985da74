"""A Faust application that counts the records of the topic `words` in tables. KAFKA holds the broker's address."""

import os

import faust

app = faust.App(
    "counter",
    broker=f"kafka://{os.environ['KAFKA']}",
    store="memory://",
    topic_partitions=2,
    web_enabled=False,
)
counts = app.Table("counts", default=int)
# Only the group's assignment shows that this topic is a changelog.
seen = app.Table("seen", changelog_topic=app.topic("seen-words", compacting=True, internal=True, acks=False))


@app.agent(app.topic("words", key_serializer="raw", value_serializer="raw"))
async def count(stream):
    async for word in stream:
        counts[word.decode()] += 1
        seen[word.decode()] = True
        with open("counted", "a") as file:  # noqa: ASYNC230
            print(counts[word.decode()], file=file)


if __name__ == "__main__":
    app.main()
