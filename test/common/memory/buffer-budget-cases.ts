import assert from 'node:assert/strict';
import { Writable } from 'node:stream';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { idleSweepsMax } from '../../../src/common/memory/buffer-budget.ts';
import { BufferGate } from '../../../src/common/memory/buffer-gate.ts';
import { countUpload, finishUpload } from '../../../src/common/memory/count-upload.ts';
import { IncidentLog } from '../../../src/common/memory/incident-log.ts';
import { Outbox } from '../../../src/common/memory/outbox.ts';
import { computeBufferBudgetBytes } from '../../../src/common/memory/process-budget.ts';
import { parseSendQueues } from '../../../src/common/memory/send-queues.ts';
import { Scheduler } from '../../../src/common/scheduling/scheduler.ts';
import { mebibyte } from '../../../src/common/types.ts';
import type { Case } from '../../fixtures/cases.ts';
import { TestBudget } from './test-budget.ts';

const stallSweeps = idleSweepsMax + 1;

export const bufferBudgetCases: readonly Case[] = [
  {
    title: 'a call without room evicts the holder that has been stalled for longest, and no more',
    run: async () => {
      const test = new TestBudget();
      const oldest = test.send('read until recently', 6 * mebibyte);
      test.send('stalled first', 5 * mebibyte);
      await test.sweep(2);
      test.send('stalled second', 6 * mebibyte);
      await test.sweep(2);
      oldest.setState('awaitsClient');
      await test.sweep(stallSweeps);
      assert.deepEqual(test.evicted, [], 'no call needs the memory yet');
      assert.ok(test.open('new').tryAdd(mebibyte));
      assert.deepEqual(test.evicted, ['stalled first']);
      assert.equal(test.budget.usedBytes, 13 * mebibyte);
    },
  },
  {
    title:
      'a call waits for a holder that may still be reading, and gets its memory once it stalls',
    run: async () => {
      const test = new TestBudget();
      test.send('stopped', 16 * mebibyte);
      const waiter = test.open('waiter');
      assert.ok(!waiter.tryAdd(mebibyte));
      void waiter.waitFor(mebibyte);
      await test.sweep(idleSweepsMax);
      assert.deepEqual([test.evicted, waiter.isWaiting], [[], true]);
      await test.sweep(1);
      assert.deepEqual([test.evicted, test.budget.usedBytes], [['stopped'], mebibyte]);
      assert.deepEqual(
        test.budget.listConditions('n0').map(({ cause }) => cause.split(', and ')[1]),
        [
          'disconnected stalled calls of GET /v1/kv from stopped (1 so far)',
          'delayed or refused calls of GET /v1/kv from waiter (1 so far)',
        ],
      );
    },
  },
  {
    title: 'a slow client that keeps reading is never evicted, even if only the kernel shows it',
    run: async () => {
      const test = new TestBudget();
      const completesWrites = test.send('completes writes', 10 * mebibyte);
      const drainsKernel = test.send('drains the kernel', 10 * mebibyte);
      const stalled = test.send('stalled', mebibyte);
      test.open('being served').add(10 * mebibyte);
      test.sendQueues.set(stalled.owner.connection, mebibyte);
      const waiter = test.open('waiter');
      void waiter.waitFor(mebibyte);
      let queuedBytes = 4 * mebibyte;
      await test.sweep(40, () => {
        completesWrites.setState('awaitsClient');
        queuedBytes -= 65_536;
        test.sendQueues.set(drainsKernel.owner.connection, queuedBytes);
      });
      assert.deepEqual([test.evicted, waiter.isWaiting], [['stalled'], true]);
    },
  },
  {
    title: 'a holder that resumes after the last sweep is not evicted',
    run: async () => {
      const test = new TestBudget();
      const holder = test.send('resumed', 16 * mebibyte);
      await test.sweep(stallSweeps);
      holder.setState('awaitsClient');
      assert.deepEqual([test.open('new').tryAdd(mebibyte), test.evicted], [false, []]);
    },
  },
  {
    title: 'a client is not evicted before its send queue has been watched',
    run: async () => {
      const test = new TestBudget();
      const slow = test.send('slow', 4 * mebibyte);
      test.sendQueues.set(slow.owner.connection, mebibyte);
      await test.sweep(2 * stallSweeps);
      test.send('burst', 16 * mebibyte);
      assert.ok(!test.open('new').tryAdd(mebibyte));
      await test.sweep(1);
      assert.deepEqual(test.evicted, []);
    },
  },
  {
    title: 'stalled holders are evicted when data that cannot wait exceeds the budget',
    run: async () => {
      const test = new TestBudget();
      for (let index = 0; index < 10; index += 1) test.send('stalled', 4 * mebibyte);
      await test.sweep(stallSweeps);
      assert.equal(test.budget.usedBytes, 16 * mebibyte);
    },
  },
  {
    title: 'a call may exceed the budget and stall, as long as other calls leave room',
    run: async () => {
      const test = new TestBudget();
      test.open('other').add(2 * mebibyte);
      const holder = test.open('large');
      for (let step = 0; step < 10; step += 1) assert.ok(holder.tryAdd(10 * mebibyte));
      holder.setState('awaitsClient');
      await test.sweep(2 * stallSweeps);
      assert.deepEqual(test.evicted, []);
    },
  },
  {
    title: 'large responses cannot delay small responses or uploads, whose shares are limited too',
    run: () => {
      const test = new TestBudget();
      test.send('large', 100 * mebibyte);
      const countAdmitted = (stage: 'response' | 'upload', bytes: number): number =>
        Array.from({ length: 100 }).filter(() => test.open('', stage).tryAdd(bytes)).length;
      assert.equal(countAdmitted('response', 128 * 1024), 8);
      assert.equal(countAdmitted('upload', 4 * mebibyte), 1);
      assert.equal(countAdmitted('response', 4096), 100);
    },
  },
  {
    title: 'a small call is not counted and starts no timer',
    run: () => {
      const test = new TestBudget();
      test.send('small', 4096);
      assert.deepEqual([test.budget.usedBytes, test.hasTimer], [0, false]);
    },
  },
  {
    title: 'caches are emptied before any client is evicted',
    run: async () => {
      const test = new TestBudget();
      test.send('stalled', 12 * mebibyte);
      await test.sweep(stallSweeps);
      const owner = { ...test.open('').owner, evict: () => cache.resize(0) };
      const cache = test.budget.open(owner, 'changes');
      cache.add(6 * mebibyte);
      cache.setState('cache');
      assert.ok(test.open('new').tryAdd(mebibyte));
      assert.deepEqual([cache.bytes, test.evicted], [0, []]);
    },
  },
  {
    title: 'a connection with one waiting call does not wait for all calls of another',
    run: async () => {
      const test = new TestBudget();
      const blocker = test.send('blocker', 16 * mebibyte);
      const served: string[] = [];
      const wait = (name: string, connection: object): void => {
        const holder = test.open(name, 'response', connection);
        void holder.waitFor(16 * mebibyte).then(() => {
          served.push(name);
          holder.close();
        });
      };
      const crowded = {};
      for (let index = 0; index < 5; index += 1) wait('crowded', crowded);
      for (let index = 0; index < 5; index += 1) wait('burst', {});
      wait('late', {});
      blocker.close();
      for (let turn = 0; turn < 30; turn += 1) await nextTurn();
      assert.equal(served.length, 11);
      assert.ok(served.indexOf('late') <= 3, served.join());
    },
  },
  {
    title: 'partial uploads that fill the budget finish one after another',
    run: async () => {
      const test = new TestBudget();
      const expectedBytes = 8 * mebibyte;
      const resumed: number[] = [];
      const uploads = Array.from({ length: 8 }, () => test.open('upload', 'upload'));
      for (const receivedBytes of [2 * mebibyte, 3 * mebibyte, 4 * mebibyte]) {
        for (const [index, holder] of uploads.entries()) {
          const source = { pause: () => undefined, resume: () => resumed.push(index) };
          countUpload(holder, source, { receivedBytes, expectedBytes });
        }
      }
      for (let index = 0; index < uploads.length; index += 1) {
        await test.sweep(1);
        assert.ok(test.budget.usedBytes <= 32 * mebibyte);
        const holder = uploads[resumed[index] ?? -1];
        assert.ok(holder !== undefined, `only ${index} uploads have finished`);
        finishUpload(holder, expectedBytes);
        holder.close();
      }
      assert.deepEqual([test.evicted, test.budget.usedBytes], [[], 0]);
    },
  },
  {
    title: 'a buffer that many clients have not read counts once, until the last has gone',
    run: () => {
      const test = new TestBudget();
      const event = Buffer.alloc(mebibyte);
      const [first, second] = [test.open('a'), test.open('b')];
      for (const holder of [first, second]) holder.addBuffer(event);
      first.releaseBuffer(event);
      assert.equal(test.budget.usedBytes, mebibyte);
      second.close();
      second.releaseBuffer(event);
      assert.equal(test.budget.usedBytes, 0);
    },
  },
  {
    title: 'a gate reserves the memory of a refused message, and then lets it pass',
    run: async () => {
      const test = new TestBudget();
      const blocker = test.send('blocker', 16 * mebibyte);
      let roomCount = 0;
      const gate = new BufferGate(test.open('stream'), () => {
        roomCount += 1;
      });
      assert.deepEqual([gate.pass(mebibyte), gate.pass(100)], [false, true]);
      blocker.close();
      await test.sweep(1);
      test.send('latecomer', 16 * mebibyte);
      assert.deepEqual([roomCount, gate.pass(mebibyte)], [1, true]);
      assert.equal(test.budget.usedBytes, 16 * mebibyte);
    },
  },
  {
    title: 'an outbox writes in pieces, and each piece that the client reads counts as progress',
    run: async () => {
      const test = new TestBudget(mebibyte);
      const response = Buffer.alloc(2 * mebibyte + 1, 'abcdefg');
      const [pieces, callbacks]: [Buffer[], (() => void)[]] = [[], []];
      const output = new Writable({
        write: (piece, _, done) => void (pieces.push(piece) && callbacks.push(done)),
      });
      const outbox = new Outbox(output, test.open('slow'));
      outbox.write(response);
      outbox.end(() => output.end());
      void test.open('waiter').waitFor(mebibyte);
      assert.deepEqual([pieces.length, outbox.isFull], [1, true]);
      await test.sweep(18, () => callbacks.shift()?.());
      assert.deepEqual([test.evicted, output.writableFinished], [[], true]);
      assert.ok(Buffer.concat(pieces).equals(response));
    },
  },
  {
    title: 'outboxes whose writes complete at once share a time slice',
    run: async () => {
      const test = new TestBudget();
      // Each write takes 1 ms of virtual time.
      let writeCount = 0;
      const turnStarts: (() => void)[] = [];
      const slices = new Scheduler({
        nowMs: () => writeCount,
        atNextIteration: run => turnStarts.push(run),
        afterCallbacks: run => process.nextTick(run),
      });
      const outputs = Array.from({ length: 3 }, () => {
        const output = new Writable({
          write: (_piece, _, done) => {
            writeCount += 1;
            done();
          },
        });
        const outbox = new Outbox(output, test.open('fast'), slices);
        outbox.write(Buffer.alloc(4 * mebibyte));
        outbox.end(() => output.end());
        return output;
      });
      const writesPerTurn: number[] = [];
      for (let before = 0; !outputs.every(output => output.writableFinished);) {
        for (const run of turnStarts.splice(0)) run();
        await nextTurn();
        writesPerTurn.push(writeCount - before);
        before = writeCount;
      }
      assert.equal(writeCount, 96);
      assert.ok(Math.max(...writesPerTurn) <= 10, `${writesPerTurn}`);
    },
  },
  {
    title: 'the condition names the most frequent caller, and ends 30 s after the last incident',
    run: () => {
      const log = new IncidentLog();
      for (const caller of ['a', 'b', 'b', 'c'])
        log.record('cutOff', { caller, request: 'Watch' }, 0);
      assert.match(log.report('n0', mebibyte, 29_000)[0]?.cause ?? '', /Watch from b \(2 so far/);
      assert.deepEqual(log.report('n0', mebibyte, 30_000), []);
    },
  },
  {
    title: 'the budget follows the heap limit and the memory of the container',
    run: () => {
      const getMib = (heapMib: number, systemMib: number): number =>
        computeBufferBudgetBytes({
          heapLimitBytes: (heapMib + 48) * mebibyte,
          nodeFlags: `--max-old-space-size=${heapMib}`,
          systemBytes: systemMib * mebibyte,
        }) / mebibyte;
      const sizes = [
        getMib(128, 256),
        getMib(1024, 65_536),
        getMib(4096, 2048),
        getMib(4096, 8192),
      ];
      assert.deepEqual(sizes, [32, 64, 64, 256]);
    },
  },
  {
    title: "the kernel's table gives the send queue of each established connection",
    run: () => {
      const getQueue = parseSendQueues(
        [
          '   0: 0100007F:1F90 00000000:0000 0A 00000080:00000000 00:00000000 00000000  1000',
          '   1: 0100007F:1F90 0100007F:D431 01 0027AC00:00000000 04:0000002A 00000000  1000',
          '   2: 0100007F:D431 0100007F:1F90 01 00000000:0001F000 00:00000000 00000000  1000',
        ].join('\n'),
      );
      assert.equal(getQueue({ localPort: 8080, remotePort: 54_321 }), 0x27ac00);
      assert.equal(getQueue({ localPort: 54_321, remotePort: 8080 }), 0);
      assert.equal(getQueue({ localPort: 8080, remotePort: 0 }), 0);
    },
  },
];
