import test from 'ava';
import {
  backlogMin,
  RequestQueue,
  shedPerServed,
} from '../../../../src/gateway/http/guards/request-queue.ts';

type Request = { readonly id: number; readonly lateAtMs: number };

function createQueue(count: number, lateAtMs: number): RequestQueue<Request> {
  const queue = new RequestQueue<Request>();
  for (let id = 0; id < count; id += 1) queue.add({ id, lateAtMs });
  return queue;
}

function drain(queue: RequestQueue<Request>, nowMs: number) {
  const taken: { readonly id: number; readonly isShed: boolean }[] = [];
  for (let next = queue.take(nowMs); next !== undefined; next = queue.take(nowMs)) {
    taken.push({ id: next.request.id, isShed: next.isShed });
  }
  return taken;
}

const inOrder = (length: number) => Array.from({ length }, (_, id) => ({ id, isShed: false }));

test('the request queue serves a long backlog in arrival order while no request is late', t => {
  t.deepEqual(drain(createQueue(500, 100), 99), inOrder(500));
});

test('the request queue serves late requests in arrival order while it is short', t => {
  t.deepEqual(drain(createQueue(backlogMin - 1, 100), 101), inOrder(backlogMin - 1));
});

test('a long request queue sheds the oldest late requests, serves the newest in between, and returns each request once', t => {
  const taken = drain(createQueue(1000, 100), 100);
  t.deepEqual(taken.slice(0, shedPerServed + 1), [
    ...inOrder(shedPerServed).map(({ id }) => ({ id, isShed: true })),
    { id: 999, isShed: false },
  ]);
  t.deepEqual(
    taken.map(({ id }) => id).sort((a, b) => a - b),
    inOrder(1000).map(({ id }) => id),
  );
});

test('8,000 simulated clients that retry at once leave half of the time for requests within their deadline', t => {
  const [serveMs, refuseMs, deadlineMs, durationMs] = [0.2, 0.05, 300, 12_000];
  const queue = createQueue(8000, deadlineMs / 2);
  let usefulMs = 0;
  for (let nowMs = 0; nowMs < durationMs;) {
    const { request, isShed } = queue.take(nowMs) ?? t.fail('a client lost its request');
    const isUseful = !isShed && nowMs < request.lateAtMs + deadlineMs / 2;
    nowMs += isUseful ? serveMs : refuseMs;
    if (isUseful) usefulMs += serveMs;
    queue.add({ id: request.id, lateAtMs: nowMs + deadlineMs / 2 });
  }
  t.true(usefulMs > durationMs / 2, `${usefulMs} ms were useful`);
});
