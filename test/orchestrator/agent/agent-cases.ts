import assert from 'node:assert/strict';
import type { Case } from '../../fixtures/cases.ts';
import { AgentHarness, instance } from './agent-harness.ts';
import { outageCases } from './outage-cases.ts';

/** Test cases for the agent's reconciliation, lease expiry and shutdown. */
export const agentCases: readonly Case[] = [
  ...outageCases,
  {
    title: 'the agent does not start instances that were assigned to its node before it registered',
    run: async () => {
      const harness = new AgentHarness();
      harness.assign(instance(5, 'starting'), instance(6, 'running'), instance(12, 'starting'));
      await harness.open().start();
      harness.register(10);
      await harness.advance(1000);
      assert.deepEqual(harness.started, [12]);
      const [first, second] = harness.reports;
      assert.equal(`${first?.instance} ${first?.is}`, 'one-5 givenUp');
      // This instance did run, so it is reported as ended rather than given up.
      assert.equal(`${second?.instance} ${second?.is}`, 'one-6 ended');
    },
  },
  {
    title: 'the agent keeps adopted instances running while its server has stale state',
    run: async () => {
      const harness = new AgentHarness();
      await harness.open([7]).start();
      await harness.advance(1000);
      assert.deepEqual(harness.ended, []);
      harness.assign(instance(7, 'healthy'));
      harness.register(10);
      await harness.advance(3000);
      assert.deepEqual(harness.ended, []);
      assert.deepEqual(harness.started, []);
      harness.assign();
      await harness.advance(1000);
      assert.deepEqual(harness.ended, ['one-7']);
    },
  },
  {
    title: 'the agent kills all instances when its lease expires',
    run: async () => {
      const harness = new AgentHarness();
      harness.assign(instance(12, 'starting'));
      await harness.open().start();
      harness.register(10);
      await harness.advance(1000);
      harness.assignments = { ...harness.assignments, leaseMs: 0 };
      await harness.advance(8500);
      assert.deepEqual(harness.ended, []);
      await harness.advance(1500);
      assert.deepEqual(harness.ended, ['one-12']);
    },
  },
  {
    title: 'the agent ignores a lease saved before a reboot',
    run: async () => {
      const harness = new AgentHarness();
      harness.savedState = { boot: 'yesterday', leaseEndsAtMs: 1e9, overlapping: [] };
      harness.assignments = { ...harness.assignments, leaseMs: 0 };
      await harness.open([7]).start();
      await harness.advance(100);
      assert.deepEqual(harness.ended, ['one-7']);
    },
  },
  {
    title:
      'an instance allowed to overlap with its replacement keeps running after the agent’s lease expires, even across a restart',
    run: async () => {
      const harness = new AgentHarness();
      harness.savedState = { ...harness.savedState, overlapping: ['one-7 7'] };
      harness.assignments = { ...harness.assignments, leaseMs: 0 };
      await harness.open([7, 8]).start();
      await harness.advance(10_000);
      assert.deepEqual([...new Set(harness.ended)], ['one-8']);
    },
  },
  {
    title: 'closing the agent stops all instances and reports that the node has left',
    run: async () => {
      const harness = new AgentHarness();
      const agent = harness.open([7]);
      await agent.start();
      harness.register(10);
      await harness.advance(1000);
      await agent.standBy(async ms => harness.advance(ms));
      assert.deepEqual(harness.ended, ['one-7']);
      assert.deepEqual(harness.left, [10]);
      assert.equal(agent.isOpen, false);
    },
  },
  {
    title: 'closing the agent waits for a driver that has not listed its instances yet',
    run: async () => {
      const harness = new AgentHarness();
      harness.isDriverDown = true;
      const agent = harness.open([7]);
      await agent.start();
      harness.register(10);
      await harness.advance(1000);
      const closed = agent.standBy(async ms => harness.advance(ms));
      await harness.advance(3000);
      assert.deepEqual(harness.ended, []);
      harness.isDriverDown = false;
      await closed;
      assert.deepEqual(harness.ended, ['one-7']);
      assert.deepEqual(harness.left, [10]);
    },
  },
  {
    title:
      'instances of an unavailable driver are not reported missing, but still stop when the agent’s lease expires',
    run: async () => {
      const harness = new AgentHarness();
      harness.isDriverDown = true;
      harness.assign(instance(7, 'healthy'));
      const agent = harness.open([7]);
      await agent.start();
      harness.register(10);
      await harness.advance(2000);
      assert.equal(harness.reports.length, 0);
      assert.equal(agent.isBusy, true);
      harness.isDriverDown = false;
      await harness.advance(1000);
      assert.deepEqual(harness.ended, []);
      assert.equal(harness.reports.at(-1)?.is, 'healthy');
      harness.assignments = { ...harness.assignments, leaseMs: 0 };
      await harness.advance(10_500);
      assert.equal(harness.ended[0], 'one-7');
    },
  },
];
