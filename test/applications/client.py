"""Writes with tikv-client until its input closes, then checks what is stored: client.py PD

Each transaction adds one to a counter, and leaves a receipt with the new count in another region.
"""

import asyncio
import itertools
import sys

from tikv_client.asynchronous import RawClient, TransactionClient

WORKERS = 3
PAGE = 100
PAUSE_SECONDS = 0.05


async def patiently(call):
    """Repeats a call until it succeeds. The client gives up sooner than an election or a lock ends."""
    while True:
        try:
            return await call()
        except Exception as error:  # The client raises no narrower type.
            print(error, file=sys.stderr)
            await asyncio.sleep(PAUSE_SECONDS)


class Checks:
    def __init__(self, txn, raw):
        self.txn = txn
        self.raw = raw
        self.ids = itertools.count()
        self.acknowledged_receipts = {}
        self.acknowledged_pairs = {}

    async def increment(self, pessimistic):
        receipt = b"receipt/%08d" % next(self.ids)
        txn = await self.txn.begin(pessimistic)
        try:
            read = txn.get_for_update if pessimistic else txn.get
            count = b"%d" % (int(await read(b"count") or 0) + 1)
            await txn.put(b"count", count)
            await txn.insert(receipt, count)
        except Exception:
            await txn.rollback()
            raise
        await txn.commit()
        self.acknowledged_receipts[receipt] = count

    async def work(self, closed):
        for pessimistic in itertools.cycle([False, True]):
            if closed.done():
                return
            await patiently(lambda: self.increment(pessimistic))
            key = b"raw/%08d" % next(self.ids)
            await patiently(lambda: self.raw.put(key, key[::-1]))
            self.acknowledged_pairs[key] = key[::-1]
            print("ROUND")

    async def snapshot(self):
        return self.txn.snapshot(await patiently(self.txn.current_timestamp), False)

    async def receipts(self):
        snapshot = await self.snapshot()
        count = int(await patiently(lambda: snapshot.get(b"count")))
        found = await scan(snapshot, b"receipt/")
        lost = self.acknowledged_receipts.items() - found.items()
        assert not lost, f"lost {lost}"
        counts = sorted(map(int, found.values()))
        assert counts == list(range(1, count + 1)), f"the count is {count}, the receipts are {counts}"

    async def raw_pairs(self):
        differing = (await scan(self.raw, b"raw/")).items() ^ self.acknowledged_pairs.items()
        assert not differing, differing

    async def insert_and_delete(self):
        """Only a key that stays the primary without a lock fails the commit; see README.md."""

        async def attempt(pessimistic, is_primary):
            prefix = b"undone/%d/" % next(self.ids)
            txn = await self.txn.begin(pessimistic)
            if not is_primary:
                await txn.put(prefix + b"kept", b"1")
            await txn.insert(prefix + b"gone", b"1")
            await txn.delete(prefix + b"gone")
            await txn.put(prefix + b"kept", b"1")
            outcome = "committed"
            try:
                await txn.commit()
            except Exception as error:
                if "TxnLockNotFound" not in str(error):
                    raise
                outcome = "refused"
            return outcome, [key.removeprefix(prefix) for key in await scan(await self.snapshot(), prefix)]

        for pessimistic, is_primary in itertools.product([False, True], repeat=2):
            got = await patiently(lambda: attempt(pessimistic, is_primary))
            wanted = ("refused", []) if is_primary and not pessimistic else ("committed", [b"kept"])
            assert got == wanted, f"{pessimistic=}, {is_primary=}: {got}"


async def scan(reader, prefix):
    """Returns all pairs below a prefix, which it reads in pages."""
    found, start = {}, prefix
    while page := dict(await patiently(lambda: reader.scan(start, prefix + b"\xff", PAGE))):
        found |= page
        start = max(page) + b"\0"
    return found


async def main(pd):
    txn = await patiently(lambda: TransactionClient.connect([pd]))
    checks = Checks(txn, await patiently(lambda: RawClient.connect([pd])))
    closed = asyncio.create_task(asyncio.to_thread(sys.stdin.read))
    await asyncio.gather(*(checks.work(closed) for _ in range(WORKERS)))
    for check in checks.receipts, checks.raw_pairs, checks.insert_and_delete:
        try:
            await check()
            print(f"PASS {check.__name__}")
        except AssertionError as error:
            print(f"FAIL {check.__name__}: {error}")


asyncio.run(main(sys.argv[1]))
