import assert from 'node:assert/strict';
import { EventEmitter } from 'node:events';
import { status } from '@grpc/grpc-js';
import { ConditionMonitor } from '../../src/common/conditions/monitor.ts';
import { servedLevelMin } from '../../src/common/feature-levels.ts';
import type { AckSubscriber } from '../../src/host/core/pending-requests.ts';
import type { ClaimListener } from '../../src/host/jobs/claim-connection.ts';
import { decodeCommand } from '../../src/machines/runtime/command.ts';
import { encodeFilter, encodeQuery } from '../../src/machines/runtime/query.ts';
import type { QueryFields } from '../../src/machines/runtime/registry.ts';
import { createClientHandlers } from '../../src/server/rpc/client-service.ts';
import type { AckEntriesReply } from '../../src/transport/generated/gossipraft/AckEntriesReply.ts';
import type { QueriesReply } from '../../src/transport/generated/gossipraft/QueriesReply.ts';
import type { WatchReply } from '../../src/transport/generated/gossipraft/WatchReply.ts';
import type { Case } from '../fixtures/cases.ts';
import { putKey, txn } from '../fixtures/commands.ts';
import { connectToFakeServers } from '../fixtures/fake-servers.ts';
import { createOpenAccess } from '../fixtures/open-access.ts';
import { TeardownScope } from '../fixtures/teardown-scope.ts';
import { until } from '../fixtures/until.ts';
import { LogHarness } from '../machines/runtime/log-harness.ts';

const cluster = { clusterId: 'id', clusterName: 'test' };
const throwBug = (): never => {
  throw new Error('injected');
};

/** Calls an RPC handler with a mock stream and a mock server. */
function invoke<Reply>(name: string, parts: object, fields: object = {}) {
  const logged: unknown[] = [];
  const replies: Reply[] = [];
  const statuses: number[] = [];
  const handlers: Record<string, unknown> = createClientHandlers({
    cluster: () => cluster,
    host: { view: () => ({ role: 'leader', peers: [], timings: { heartbeatIntervalMs: 1000 } }) },
    applyLoop: { state: { states: {} } },
    callers: new Set(),
    conditions: new ConditionMonitor(undefined),
    access: createOpenAccess(),
    onRequestError: (error: unknown) => logged.push(error),
    ...parts,
  } as never);
  const call = Object.assign(new EventEmitter(), {
    isFlowing: true,
    pause: () => {
      call.isFlowing = false;
    },
    resume: () => {
      call.isFlowing = true;
    },
    request: { ...cluster, ...fields },
    write: (reply: Reply) => replies.push(reply),
    getDeadline: () => Number.POSITIVE_INFINITY,
    getPeer: () => '',
    sendMetadata: () => undefined,
    writableEnded: false,
    end: () => {
      call.writableEnded = true;
    },
  });
  const fail = ({ code }: { code: number }) => statuses.push(code);
  call.on('error', fail);
  assert.doesNotThrow(() => {
    (handlers[name] as (call: unknown, callback: unknown) => void)(call, fail);
    call.emit('data', call.request);
  });
  return { logged, replies, statuses, call, close: () => call.emit('close') };
}

async function checkQueries(): Promise<void> {
  const page = (data: Buffer) => ({
    entries: [{ seq: 1, term: 1, wallMs: 1, data }],
    lastSeq: 1,
    firstKept: 1,
  });
  const answers = [
    throwBug,
    () => ({ entries: [], lastSeq: -1 }),
    () => page(Buffer.alloc(2 ** 25)),
    () => page(Buffer.from('{}')),
  ];
  const name = 'journal.select';
  const selection = { isDescending: false, isGrouped: false } as QueryFields<typeof name>;
  const query = {
    name,
    fields: encodeQuery(name, { ...selection, from: 1, limit: 1 }),
    consistency: 'CONSISTENCY_LOCAL',
    minIndex: 0,
  };
  const queries = [query, query, query, query, { ...query, fields: Buffer.of(255) }].map(
    (query, id) => ({ id, leftMs: 60_000, query }),
  );
  const run = async () => ({ answer: answers.shift()?.(), guarantee: { consistency: 'local' } });
  const parts = { queries: { run }, requests: { confirmTogether: (start: () => void) => start() } };
  const { replies, logged } = invoke<QueriesReply>('Queries', parts, { queries });
  const allReplies = () => replies.flatMap(message => message.replies ?? []);
  await until('all replies', () => allReplies().length === queries.length);
  assert.deepEqual(
    queries.map(({ id }) => allReplies().find(item => item.id === id)?.reply?.refused?.reason),
    ['REFUSAL_INTERNAL', 'REFUSAL_INTERNAL', 'REFUSAL_TOO_LARGE', undefined, 'REFUSAL_INVALID'],
  );
  assert.equal(logged.length, 2);
}

async function checkAcks(): Promise<void> {
  const subscribers: AckSubscriber[] = [];
  const subscribe = (_: number, subscriber: AckSubscriber) => {
    subscribers.push(subscriber);
    return () => undefined;
  };
  const { replies, close } = invoke<AckEntriesReply>(
    'AckEntries',
    { requests: { subscribe } },
    { sessionId: 1 },
  );
  try {
    for (const place of [-1, 0]) {
      const ack = { result: { type: 'aborted', place, reason: '' } };
      assert.doesNotThrow(() => subscribers[0]?.acknowledged(ack as never));
    }
    await Promise.resolve();
  } finally {
    close();
  }
  assert.deepEqual(
    replies.at(-1)?.acks?.map(({ result }) => result?.length === 0),
    [true, false],
  );
}

async function checkWatch(): Promise<void> {
  const log = new LogHarness();
  log.run({ type: 'raiseLevel', level: servedLevelMin });
  log.open();
  const applyEvents = new EventEmitter();
  const onAdvance = (run: () => void) => {
    applyEvents.on('entry', run);
    return () => undefined;
  };
  const filter = encodeFilter('keys', { start: '', end: '', puts: true } as never);
  const parts = {
    applyLoop: log,
    requests: { onAdvance },
    repair: { onDiverged: () => () => undefined },
    queries: { view: () => ({ leaseRemainingMs: () => -1 }) },
  };
  const { replies, close } = invoke<WatchReply>('Watch', parts, { machine: 'keys', filter });
  log.do(putKey('k', 'v', 1000));
  try {
    assert.doesNotThrow(() => applyEvents.emit('entry'));
    // Once the watches' time slice is used up, a watch continues in a later turn.
    await until('the end of the watch', () => replies.at(-1)?.ended !== undefined);
  } finally {
    close();
  }
  assert.equal(replies.at(-1)?.ended?.reason, 'REFUSAL_INTERNAL');
}

function checkWork(): void {
  const open = (listener: ClaimListener) => {
    listener.claimed('claim');
    return { close: () => undefined };
  };
  const { replies, statuses, close } = invoke('Work', {
    dispatcher: { open },
    applyLoop: new LogHarness(),
    queries: { view: throwBug },
  });
  close();
  assert.deepEqual([replies[0], statuses], [{ id: 'claim' }, []]);
}

async function checkWorkDuringEntry(): Promise<void> {
  const state = { isMidEntry: false };
  const entryWaiters: (() => void)[] = [];
  const { call, close } = invoke('Work', {
    dispatcher: { open: () => ({ close: () => undefined }) },
    applyLoop: { state, afterEntry: (run: () => void) => entryWaiters.push(run) },
  });
  try {
    await until('the first turn', () => call.isFlowing);
    state.isMidEntry = true;
    call.emit('data', call.request);
    await until('the stream to wait for the entry', () => entryWaiters.length > 0);
    assert.equal(call.isFlowing, false);
    state.isMidEntry = false;
    for (const run of entryWaiters) run();
    await until('the stream to continue', () => call.isFlowing);
  } finally {
    close();
  }
}

async function checkRetry(): Promise<void> {
  const owner = new TeardownScope();
  const messages: number[][] = [];
  const submit = () =>
    client.transact(txn(putKey('k', 'v')), { timeoutMs: 30_000 }).catch(() => undefined);
  const client = await connectToFakeServers(owner, [
    {
      PutEntries: call => {
        call.on('data', ({ requestId, commands }) => {
          const command = decodeCommand(commands[0]);
          assert(command.type === 'transact');
          if (messages.push(command.items.map(({ sequence }) => sequence)) > 1) return;
          void submit();
          call.write({ requestId, refused: { reason: 'REFUSAL_INVALID', transactions: [0] } });
        });
      },
    },
  ]);
  try {
    void Promise.all([submit(), submit(), submit()]);
    const retry = await until('the retry', () => messages.slice(1).find(item => item.includes(2)));
    assert.deepEqual(retry, [2, 3]);
  } finally {
    await owner.end();
  }
}

export const isolationCases: readonly Case[] = [
  ...['DescribeServer', 'AckEntries', 'PutEntries'].map(name => ({
    title: `an exception in the ${name} handler is logged and fails only that call`,
    run: async () => {
      const { statuses, logged } = invoke(name, { host: { view: throwBug } }, { sessionId: 1 });
      await until('the status', () => statuses.length > 0);
      assert.deepEqual([statuses, logged.length], [[status.INTERNAL], 1]);
    },
  })),
  {
    title: 'a query that cannot be decoded, run or encoded fails without affecting other queries',
    run: checkQueries,
  },
  {
    title:
      'a write result that cannot be encoded does not affect the acknowledgements of other writes',
    run: checkAcks,
  },
  { title: 'an event that cannot be encoded ends only its watch', run: checkWatch },
  {
    title: "a failure to respond to one job claim leaves the worker's stream open",
    run: checkWork,
  },
  {
    title: "a worker's stream is not read further while an entry is half applied",
    run: checkWorkDuringEntry,
  },
  {
    title:
      'the remaining requests of a rejected batch are resent without adding new requests to them',
    run: checkRetry,
  },
];
