"""Leadership, an ephemeral znode, and two tasks that use one client."""

import asyncio

from quorate_client.aio import Client, Lock


async def run_jobs(leadership: Lock) -> None:  # cancelled when leadership is lost
    print("leading with the fencing token", leadership.token)
    await asyncio.sleep(0.1)


async def follow(client: Client, path: str) -> None:
    async with client.watch(path, data=True) as events:
        async for event in events:
            print(event.type, event.path, event.data)


async def main() -> None:
    async with Client.from_env() as client:
        following = asyncio.create_task(follow(client, "/greeting"))
        async with client.session(timeout=10) as session:
            await session.lead("/leaders/jobs", run_jobs)
            await session.create("/greeting", b"hello", mode="ephemeral")
        following.cancel()


asyncio.run(main())
