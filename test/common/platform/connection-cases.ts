import assert from 'node:assert/strict';
import { Socket } from 'node:net';
import { ConnectionLimiter } from '../../../src/common/platform/connection-limiter.ts';
import { DescriptorBudget } from '../../../src/common/platform/descriptors.ts';
import { OverloadDetector, reportDescriptors } from '../../../src/common/resource-usage.ts';
import type { Case } from '../../fixtures/cases.ts';

function admitMany(limiter: ConnectionLimiter, count: number): Socket[] {
  const sockets = Array.from({ length: count }, () => new Socket());
  for (const socket of sockets) assert.equal(limiter.admit(socket), undefined);
  return sockets;
}

const listClosed = (sockets: readonly Socket[]): number[] =>
  sockets.flatMap(({ destroyed }, index) => (destroyed ? [index] : []));
const unlimited = (): DescriptorBudget => new DescriptorBudget(Number.POSITIVE_INFINITY);

export const connectionCases: readonly Case[] = [
  {
    title: 'at the limit, a new connection replaces the oldest spare one and no other',
    run: () => {
      const limiter = new ConnectionLimiter(64, unlimited(), 0);
      assert.deepEqual(listClosed(admitMany(limiter, 67)), [62, 63, 64]);
      assert.equal(limiter.count, 64);
    },
  },
  {
    title: 'a spare connection is not replaced before it has had time for a request',
    run: () => {
      const limiter = new ConnectionLimiter(64, unlimited(), 60_000);
      const sockets = admitMany(limiter, 64);
      assert.equal(limiter.admit(new Socket()), 'the limit of 64 connections is reached');
      assert.deepEqual(listClosed(sockets), []);
    },
  },
  {
    title: 'listeners share the limit on open files, and leave descriptors for the log',
    run: () => {
      const budget = new DescriptorBudget(1024);
      const listeners = [0, 1].map(() => new ConnectionLimiter(2048, budget, 60_000));
      for (const limiter of listeners) {
        while (limiter.admit(new Socket()) === undefined) assert.ok(budget.count < 1024);
      }
      assert.equal(listeners[1]?.count, 64);
      assert.equal(budget.count, 768);
      assert.equal(reportDescriptors('n0', budget)[0]?.code, 'connectionsExhausted');
    },
  },
  {
    title: 'overload is reported while rejections last, but not for a burst',
    run: () => {
      const detector = new OverloadDetector();
      const countsAfterRejection = [0, 100, 20_000, 23_000, 26_000].map(nowMs => {
        detector.recordRejection(nowMs);
        return detector.report('n0', nowMs).length;
      });
      assert.deepEqual(countsAfterRejection, [0, 0, 0, 0, 1]);
      assert.deepEqual(detector.report('n0', 32_000), []);
    },
  },
];
