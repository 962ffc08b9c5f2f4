import assert from 'node:assert/strict';
import { setImmediate as yieldToEventLoop } from 'node:timers/promises';
import { encodeUtf8, endOfKey } from '../../src/common/codec/byte-string.ts';
import { featureLevels } from '../../src/common/feature-levels.ts';
import { shareRuns } from '../../src/common/platform/share-runs.ts';
import { mebibyte } from '../../src/common/types.ts';
import { EtcdMember } from '../../src/etcd/core/member.ts';
import { encodeWithinBudget } from '../../src/etcd/core/response-meter.ts';
import { FrameReader, frameMessage } from '../../src/etcd/port/grpc-frames.ts';
import { Probes } from '../../src/etcd/port/probes.ts';
import { methodsByGrpcPath } from '../../src/etcd/services/methods.ts';
import { WatchHub } from '../../src/etcd/services/watch-hub.ts';
import { etcdSchema } from '../../src/etcd/wire/schema.ts';
import { TestBudget } from '../common/memory/test-budget.ts';
import type { Case } from '../fixtures/cases.ts';
import { putKey } from '../fixtures/commands.ts';
import { LogHarness } from '../machines/runtime/log-harness.ts';

async function settle(): Promise<void> {
  for (let turn = 0; turn < 3; turn += 1) await yieldToEventLoop();
}

function createLog(): LogHarness {
  const log = new LogHarness();
  log.run({ type: 'raiseLevel', level: featureLevels.etcdApi });
  log.open();
  return log;
}

/** Replays a log of 10 entries and more, and returns the index at which the member becomes ready. */
async function findReadyIndex(publishedIndex: number | undefined, isRecovering: boolean) {
  const log = createLog();
  log.do({ op: 'etcd.publish', member: 'n0', address: 'a:1' });
  const host = { view: () => ({ role: 'follower', lastIndex: 10 }) };
  const context = { nodeId: 'n0', applyLoop: log, host, isRecovering: () => isRecovering };
  const write = () => new Promise(resolve => publishedIndex && resolve({ index: publishedIndex }));
  const member = new EtcdMember(context as never, { write } as never);
  void member.publish('a:1');
  await settle();
  while (!member.isReady && log.state.appliedIndex < 100) log.do(putKey('a', '1'));
  return log.state.appliedIndex;
}

export const unitCases: readonly Case[] = [
  {
    title: 'a restarted member serves once it has applied its whole log or its new publication',
    run: async () => {
      assert.equal(await findReadyIndex(undefined, false), 10, 'without a leader');
      assert.equal(await findReadyIndex(8, false), 8, 'after a truncation');
      assert.equal(await findReadyIndex(20, true), 20, 'after a loss of entries');
    },
  },
  {
    title: 'writes and their compaction in one time slice cost a current watcher no event',
    run: async () => {
      const log = createLog();
      const hub = new WatchHub(() => log.state.states, { awaitCommits: () => () => undefined });
      const eventCounts: Record<string, number> = {};
      for (const start of ['quiet', 'busy'].map(encodeUtf8)) {
        const filter = {
          start,
          end: endOfKey(start),
          puts: true,
          deletes: true,
          withPrevious: false,
        };
        const read = (cursor: number): void => {
          const page = hub.openPage(filter, cursor);
          page.readPart();
          eventCounts[start] = page.changes.length;
        };
        const wake = (cursor: number) =>
          hub.schedule({ flush: () => read(cursor), fail: () => undefined });
        hub.subscribe({ filter, wake });
      }
      const compact = { op: 'etcd.compact', revision: 2 } as const;
      for (const operation of [putKey('busy', '1'), putKey('busy', '2'), compact]) {
        log.do(operation);
        hub.onEntry();
      }
      hub.sync();
      for (let turn = 0; turn < 10; turn += 1) await settle();
      assert.deepEqual(eventCounts, { busy: 2 });
      assert.equal(hub.findStates(0), undefined);
    },
  },
  {
    title: '/readyz fails on a learner, but not on a permanent non-voter',
    run: async () => {
      const isReady = async (staysNonVoter: boolean): Promise<boolean> => {
        const view = () => ({ config: { members: [{ id: 'n0', isVoter: false, staysNonVoter }] } });
        const probes = new Probes({ context: { nodeId: 'n0', host: { view } } } as never);
        return (await probes.run('/readyz/non_learner', new URLSearchParams())).isHealthy;
      };
      assert.deepEqual([await isReady(false), await isReady(true)], [false, true]);
    },
  },
  {
    title: 'reads share a barrier that has not begun, and never one that has',
    run: async () => {
      const runs: (() => void)[] = [];
      const barrier = shareRuns(1, () => new Promise<void>(resolve => runs.push(resolve)));
      const passed: string[] = [];
      const read = (name: string) => void barrier().then(() => passed.push(name));
      read('a');
      read('b');
      await settle();
      read('c');
      runs[0]?.();
      await settle();
      assert.deepEqual(passed, ['a', 'b']);
      runs[1]?.();
      await settle();
      assert.deepEqual([passed, runs.length], [['a', 'b', 'c'], 2]);
    },
  },
  {
    title: 'gRPC messages are read whole, whatever the size of the chunks',
    run: () => {
      const messages = ['first', '', 'x'.repeat(300)];
      const body = Buffer.concat(messages.flatMap(message => frameMessage([Buffer.from(message)])));
      for (let size = 1; size <= body.length; size += 1) {
        const reader = new FrameReader(new TestBudget().open('client'));
        const read: Buffer[] = [];
        for (let start = 0; start < body.length; start += size)
          read.push(...reader.add(body.subarray(start, start + size)));
        assert.deepEqual([read.map(String), reader.hasPartialMessage], [messages, false]);
      }
    },
  },
  {
    title:
      'a response without room is measured, holds nothing while it waits, and is encoded again',
    run: async () => {
      const test = new TestBudget();
      const blocker = test.send('blocker', 16 * mebibyte);
      const memory = test.open('client');
      const passes: boolean[] = [];
      const response = encodeWithinBudget(memory, mebibyte, function* (meter) {
        for (let chunk = 0; chunk < 32; chunk += 1) meter.add(65_536);
        yield;
        return [Uint8Array.of(passes.push(meter.isMeasuring))];
      });
      await settle();
      assert.deepEqual([passes, memory.bytes], [[true], 0]);
      blocker.close();
      assert.deepEqual(await response, [Uint8Array.of(2)]);
      assert.deepEqual([passes, memory.bytes], [[true, false], 2 * mebibyte]);
    },
  },
  {
    title:
      'a small request, such as a deletion, fits when other requests have used up the buffer budget',
    run: () => {
      const test = new TestBudget();
      for (let call = 0; call < 256; call += 1) test.open('other', 'request').add(65_536);
      const receive = (bytes: number) => () =>
        new FrameReader(test.open('client')).add(
          Buffer.concat(frameMessage([Buffer.alloc(bytes)])),
        );
      assert.throws(receive(5000), { message: 'etcdserver: too many requests' });
      assert.doesNotThrow(receive(100));
    },
  },
  {
    title: 'every method of the etcd protocol is served and has an access rule',
    run: () => {
      const names = ['KV', 'Watch', 'Lease', 'Cluster', 'Maintenance', 'Auth', 'Lock', 'Election'];
      const paths = names.flatMap(service => {
        const { fullName, methodsArray } = etcdSchema.lookupService(service);
        return methodsArray.map(({ name }) => `/${fullName.slice(1)}/${name}`);
      });
      assert.deepEqual(new Set(methodsByGrpcPath.keys()), new Set(paths));
    },
  },
];
