import assert from 'node:assert/strict';
import type { Case } from '../../fixtures/cases.ts';
import { AgentHarness, instance } from './agent-harness.ts';

/** Starts an agent that adopts the healthy instances 7 and 8. Only 7 is exempt from fencing. */
async function startAgent(harness = new AgentHarness()) {
  harness.unfencedEpochs = [7];
  harness.assign(instance(7, 'healthy'), instance(8, 'healthy'));
  const agent = harness.open([7, 8]);
  await agent.start();
  harness.register(10);
  await harness.advance(1000);
  return { harness, agent };
}

async function expireLease(harness: AgentHarness): Promise<void> {
  harness.assignments = { ...harness.assignments, leaseMs: 0 };
  await harness.advance(12_000);
}

export const outageCases: readonly Case[] = [
  {
    title:
      'the agent spares an instance that became exempt after its start, and tells the watchdog',
    run: async () => {
      const { harness } = await startAgent();
      await expireLease(harness);
      assert.deepEqual(harness.ended, ['one-8']);
      assert.deepEqual(harness.savedState.overlapping, ['one-7 7']);
    },
  },
  {
    title: 'the agent fences an instance that has lost its exemption',
    run: async () => {
      const { harness } = await startAgent();
      harness.unfencedEpochs = [];
      harness.assign(instance(7, 'healthy'), instance(8, 'healthy'));
      await expireLease(harness);
      assert.deepEqual(harness.ended, ['one-7', 'one-8']);
      assert.deepEqual(harness.savedState.overlapping, []);
    },
  },
  {
    title: 'with workloads.fence set to keep, the agent fences nothing',
    run: async () => {
      const harness = new AgentHarness();
      harness.keepsAll = true;
      await startAgent(harness);
      await expireLease(harness);
      assert.deepEqual(harness.ended, []);
    },
  },
  {
    title: 'a closing agent leaves exempt instances running, and does not report its node as empty',
    run: async () => {
      const { harness, agent } = await startAgent();
      await agent.standBy(ms => harness.advance(ms));
      assert.deepEqual([harness.ended, harness.left], [['one-8'], []]);
      assert.equal(harness.reports.at(-1)?.is, 'givenUp');
    },
  },
  {
    title: 'an agent that resumes starts nothing under the epoch with which it has left',
    run: async () => {
      const { harness, agent } = await startAgent();
      await agent.standBy(ms => harness.advance(ms), { stopsAll: true });
      agent.resume();
      harness.assign(instance(12, 'starting'));
      await harness.advance(1000);
      assert.deepEqual(harness.started, []);
      harness.register(11);
      await harness.advance(1000);
      assert.deepEqual(harness.started, [12]);
    },
  },
  {
    title: 'a released agent neither stops nor reports the instances that its successor adopts',
    run: async () => {
      const { harness, agent } = await startAgent();
      assert.equal(await agent.release(ms => harness.advance(ms)), true);
      harness.reports.length = 0;
      harness.assign();
      await expireLease(harness);
      assert.deepEqual([harness.ended, harness.reports], [[], []]);
    },
  },
  {
    title: 'an agent that has no successor stops exempt instances too',
    run: async () => {
      const { harness, agent } = await startAgent();
      await agent.standBy(ms => harness.advance(ms), { stopsAll: true });
      assert.deepEqual([harness.ended, harness.left], [['one-7', 'one-8'], [10]]);
    },
  },
  {
    title: 'a restarted agent remembers the exemptions while its driver does not respond',
    run: async () => {
      const { harness, agent } = await startAgent();
      agent.stop();
      harness.isDriverDown = true;
      await startAgent(harness);
      assert.deepEqual(harness.savedState.overlapping, ['one-7 7']);
    },
  },
  {
    title: 'the agent starts an instance only after the surplus of its deployment has exited',
    run: async () => {
      const { harness, agent } = await startAgent();
      agent.stop();
      harness.stopDelayMs = 3000;
      harness.assign(instance(12, 'starting'), { ...instance(13, 'starting'), deployment: 'blog' });
      const nextAgent = harness.open([7]);
      await nextAgent.start();
      harness.register(11);
      await harness.advance(2000);
      assert.deepEqual([harness.started, nextAgent.hasSurplus()], [[13], true]);
      await harness.advance(3000);
      assert.deepEqual([harness.started, harness.ended], [[13, 12], ['one-7']]);
    },
  },
  {
    title: 'an exempt instance that is gone after a reboot is given up instead of failing',
    run: async () => {
      const harness = new AgentHarness();
      harness.unfencedEpochs = [7];
      harness.assign(instance(7, 'unhealthy'));
      await harness.open().start();
      harness.register(10);
      await harness.advance(1000);
      assert.equal(harness.reports[0]?.is, 'givenUp');
    },
  },
  {
    title: 'a container that a reboot has ended is given up, also if its engine starts late',
    run: async () => {
      const harness = new AgentHarness();
      harness.savedState = { ...harness.savedState, boot: 'yesterday' };
      [harness.isDriverDown, harness.haveExited] = [true, true];
      await startAgent(harness);
      harness.isDriverDown = false;
      await harness.advance(1000);
      assert.equal(harness.reports.findLast(({ epoch }) => epoch === 7)?.is, 'givenUp');
    },
  },
];
