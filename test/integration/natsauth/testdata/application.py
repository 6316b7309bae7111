"""Uses the streams and buckets of package declaredaccess with nats-py. Arguments: URL, credentials file and domain."""

import asyncio
import os
import sys

import nats


async def use_streams(js):
    await js.publish("orders.new", b"order")
    worker = await js.pull_subscribe("orders.new", durable="worker")
    (message,) = await worker.fetch(1, timeout=30)
    assert message.data == b"order", message
    await message.ack_sync(timeout=30)
    assert (await worker.consumer_info()).num_ack_pending == 0

    await js.add_consumer("EVENTS", durable_name="own")
    own = await js.pull_subscribe_bind("own", "EVENTS")
    (message,) = await own.fetch(1, timeout=30)
    await message.ack_sync(timeout=30)
    await js.delete_consumer("EVENTS", "own")

    ordered = await js.subscribe("events.>", ordered_consumer=True)
    assert (await ordered.next_msg(timeout=30)).data == b"event"


async def use_key_value(js):
    config = await js.key_value("config")
    assert (await config.get("first")).value == b"value"
    assert await config.keys() == ["first"]

    state = await js.key_value("state")
    revision = await state.create("job.1", b"started")
    await state.update("job.1", b"done", last=revision)
    watcher = await state.watch("job.>")
    assert (await watcher.updates(timeout=30)).value == b"done"
    await watcher.stop()
    await state.purge("job.1")
    assert await state.keys() == ["first"]


async def use_object_stores(js):
    assets = await js.object_store("assets")
    assert (await assets.get("first")).data == b"content"
    assert len(await assets.list()) == 1

    files = await js.object_store("files")
    content = os.urandom(6 << 20)  # more than the first window of flow control
    await files.put("report", content)
    assert (await files.get("report")).data == content
    await files.delete("report")


async def main(url, credentials, domain):
    errors = []

    async def record(error):
        print(error, file=sys.stderr)
        errors.append(error)

    conn = await nats.connect(url, user_credentials=credentials, inbox_prefix="_INBOX_app", error_cb=record)
    js = conn.jetstream(domain=domain or None, timeout=30)
    await use_streams(js)
    await use_key_value(js)
    await use_object_stores(js)
    await conn.flush()
    await conn.close()
    assert not errors, errors


asyncio.run(asyncio.wait_for(main(*sys.argv[1:]), timeout=120))
