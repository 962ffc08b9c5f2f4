"""Exercises python3-etcd3. Prints "kill the leader" and waits for a line before the second half."""
import sys

import etcd3

host, port = sys.argv[1].split(":")
client = etcd3.client(host, int(port), timeout=30)

events, cancel = client.watch_prefix("feed/")
lease = client.lease(30)
client.put("alive", "yes", lease=lease)
client.put("feed/1", "1")
lock = client.lock("mutex", ttl=30)
assert lock.acquire()
assert len(list(client.members)) == 3
old_leader = client.status().leader.name

print("kill the leader", flush=True)
sys.stdin.readline()

assert client.replace("feed/1", "1", "2")
assert not client.replace("feed/1", "1", "3")
assert client.status().leader.name != old_leader
assert lease.refresh()[0].TTL == 30
assert lease.keys == [b"alive"]
assert lock.is_acquired()
assert lock.release()
lease.revoke()
assert client.get("alive") == (None, None)
assert [next(events).value for _ in range(2)] == [b"1", b"2"]
cancel()
print("passed", flush=True)
