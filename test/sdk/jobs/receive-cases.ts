import assert from 'node:assert/strict';
import type { Processor } from '../../../src/sdk/jobs/index.ts';
import type { Case } from '../../fixtures/cases.ts';
import { StepWorld } from './step-world.ts';

type Voting = (
  receive: () => Promise<unknown>,
  step: (name: 'render' | 'notify') => Promise<unknown>,
) => Promise<unknown>;

/** Handlers that take two votes beside two steps, and whether their second `receive` is allowed. */
const votings: Record<string, readonly [Voting, isAllowed: boolean]> = {
  'awaits a function with the first one after other steps': [
    async (receive, step) => {
      const receiveVote = async () => String(await receive());
      const first = receiveVote();
      await step('render');
      await step('notify');
      return [await first, await receiveVote()];
    },
    false,
  ],
  'has not awaited the first one': [
    async (receive, step) => {
      const first = receive();
      await step('render');
      await step('notify');
      return await Promise.all([first, receive()]);
    },
    false,
  ],
  'takes a step after Promise.all': [
    async (receive, step) => {
      const [first] = await Promise.all([receive(), step('render')]);
      await step('notify');
      return [first, await receive()];
    },
    false,
  ],
  'awaits the first one after other steps': [
    async (receive, step) => {
      const first = receive();
      await step('render');
      await step('notify');
      return [await first, await receive()];
    },
    true,
  ],
  'repeats it right after Promise.all': [
    async (receive, step) => {
      const [first] = await Promise.all([receive(), step('render')]);
      return [first, (await Promise.all([step('notify'), receive()]))[1]];
    },
    true,
  ],
  'calls a function for each one in turn': [
    async (receive, step) => {
      const receiveVote = async () => String(await receive());
      await step('render');
      const first = await receiveVote();
      await step('notify');
      return [first, await receiveVote()];
    },
    true,
  ],
  'awaits both in a lane beside the steps': [
    async (receive, step) => {
      const listen = async () => [await receive(), await receive()];
      const work = async () => [await step('render'), await step('notify')];
      return (await Promise.all([listen(), work()]))[0];
    },
    true,
  ],
};

/** Sends both votes at one point of the handler, and describes the job's end. */
async function vote(voting: Voting, point: string): Promise<string> {
  const world = new StepWorld();
  const reach = (name: string): void => {
    if (name === point) for (const by of ['ada', 'bob']) world.send('vote', by);
  };
  const handler: Processor<unknown, unknown> = (_, { receive, step }) =>
    voting(
      () => receive('vote'),
      name => step(name, () => reach(name)),
    );
  reach('start');
  await world.run(handler);
  if (world.job.state === 'scheduled') {
    for (const name of ['notify', 'suspension']) reach(name);
    await world.run(handler);
  }
  return JSON.stringify(world.end);
}

export const receiveCases: readonly Case[] = Object.entries(votings).map(
  ([name, [voting, isAllowed]]) => ({
    title: `a second receive is ${isAllowed ? 'allowed' : 'refused'} at any timing if the handler ${name}`,
    run: async () => {
      for (const point of ['start', 'render', 'notify', 'suspension'])
        assert.match(
          await vote(voting, point),
          isAllowed ? /\["ada","bob"]/ : /lost a race/,
          point,
        );
    },
  }),
);
