import assert from 'node:assert/strict';
import test from 'ava';
import { defineMachine } from '../../src/sdk/machine.ts';
import { type SeededRandom, SimulationError, simulateMachine } from '../../src/testing/index.ts';

type Accounts = { ada: number; bob: number };
type Transfer = { from: keyof Accounts; to: keyof Accounts; amount: number };

const names = ['ada', 'bob'] as const;

function transfer(state: Accounts, { from, to, amount }: Transfer): void {
  if (state[from] < amount) throw new Error('insufficient funds');
  state[from] -= amount;
  state[to] += amount;
}

const defineBank = (command: (state: Accounts, input: Transfer) => unknown) =>
  defineMachine({
    name: 'bank',
    version: 1,
    initial: { ada: 50, bob: 50 },
    commands: { transfer: command },
  });

const randomTransfer = (random: SeededRandom): Transfer => ({
  from: random.pick(names),
  to: random.pick(names),
  amount: random.integer(1, 60),
});

const scenario = {
  commands: { transfer: randomTransfer },
  invariant: ({ ada, bob }: Accounts) => ada + bob === 100,
  runs: 1,
};

const failure = (message: RegExp) => ({ instanceOf: SimulationError, message });

/** Creates money when an account pays itself. */
const faultyBank = defineBank((state, { from, to, amount }) => {
  const balance = state[to];
  state[from] -= amount;
  state[to] = balance + amount;
});

test.serial(
  'simulateMachine passes a correct machine and counts its commands and faults',
  async t => {
    const report = await simulateMachine(defineBank(transfer), scenario);
    const { succeeded = 0, threw = 0 } = report.commands['transfer'] ?? {};
    t.true(report.faults > 0 && succeeded > 0 && threw > 0, JSON.stringify(report));
  },
);

test.serial(
  'simulateMachine reports the command that breaks the invariant, and the seed',
  async t => {
    const error = await t.throwsAsync<typeof SimulationError>(
      simulateMachine(faultyBank, scenario),
      failure(/seed 1: the invariant returned false after the last command.*\{ seed: 1 \}/s),
    );
    const { from, to } = (error.history.at(-1)?.input ?? {}) as Transfer;
    t.true(from !== undefined && from === to);
  },
);

test.serial('simulateMachine replays a seed identically, and another seed differently', async t => {
  const replay = async (seed: number): Promise<string[]> => {
    const lines: string[] = [];
    let checks = 0;
    const invariant = (): boolean => ++checks < 30;
    const options = { commands: scenario.commands, invariant, seed, trace: lines.push.bind(lines) };
    const error = await t.throwsAsync(simulateMachine(defineBank(transfer), options));
    return [...lines, error.message];
  };
  const [first, second, other] = await Promise.all([replay(3), replay(3), replay(4)]);
  t.true(first.some(line => line.includes('crashes')));
  t.deepEqual(second, first);
  t.notDeepEqual(other, first);
});

test.serial('simulateMachine names the clock or random generator that a command calls', async t => {
  const originals = [Math.random, Date, Date.now, performance.now, process.hrtime.bigint];
  for (const [name, call] of [
    ['Math.random()', () => Math.random()],
    ['Date.now()', () => Date.now()],
    ['new Date()', () => new Date()],
    ['performance.now()', () => performance.now()],
    ['process.hrtime.bigint()', () => process.hrtime.bigint()],
    ['crypto.randomUUID()', () => crypto.randomUUID()],
  ] as const) {
    const machine = defineBank(() => call() && undefined);
    const { message } = await t.throwsAsync(simulateMachine(machine, scenario));
    t.true(message.includes(`not deterministic: the command "transfer" called ${name}`), message);
  }
  t.deepEqual([Math.random, Date, Date.now, performance.now, process.hrtime.bigint], originals);
});

test.serial(
  'simulateMachine catches replicas that disagree without calling a global function',
  async t => {
    const { random } = Math;
    let calls = 0;
    for (const command of [
      (state: Accounts) => void Object.assign(state, { ada: random() }),
      (state: Accounts) => void Object.assign(state, { ada: ++calls }),
      () => ++calls,
    ]) {
      const run = simulateMachine(defineBank(command), { ...scenario, invariant: () => true });
      await t.throwsAsync(run, failure(/it is not deterministic/));
    }
  },
);

test.serial('simulateMachine fails if no command succeeds, and quotes why they threw', async t => {
  const commands = { transfer: (): Transfer => ({ from: 'ada', to: 'bob', amount: 1000 }) };
  await t.throwsAsync(
    simulateMachine(defineBank(transfer), { ...scenario, commands }),
    failure(/no command succeeded.*insufficient funds/s),
  );
});

test.serial('simulateMachine reports faulty invariants and input generators', async t => {
  for (const [options, message] of [
    [{ invariant: () => assert.fail('overdrawn') }, /threw in the initial state: overdrawn/],
    [{ invariant: async () => false }, /must be synchronous/],
    [{ commands: { transfer: () => Math.random() } }, /generator of "transfer" called Math/],
    [{ commands: { transfer: () => ({ amount: Number.NaN }) } }, /input\.amount/],
    [{ commands: { transfer: (random: SeededRandom) => random.pick([]) } }, /random\.pick/],
  ] as const) {
    const run = simulateMachine(defineBank(transfer), { ...scenario, ...options } as never);
    await t.throwsAsync(run, failure(message));
  }
});

test.serial('simulateMachine checks the state that a rolling upgrade migrates', async t => {
  const simulate = (migrate: (state: Accounts) => Accounts, runs = 1) => {
    const previous = defineBank(transfer);
    const machine = defineMachine({ ...previous, version: 2, previous, migrate });
    return simulateMachine(machine, { ...scenario, runs, previousCommands: scenario.commands });
  };
  await t.notThrowsAsync(simulate(state => state));
  await t.throwsAsync(
    // In some runs, the balance happens to be 50 at the migration.
    simulate(({ ada }) => ({ ada, bob: 50 }), 5),
    failure(/returned false after the migration/),
  );
  await t.throwsAsync(
    simulate(() => assert.fail('no way')),
    failure(/migrate threw: no way/),
  );
});

test.serial('simulateMachine rejects options that would test nothing', async t => {
  for (const [options, message] of [
    [{ commands: {} }, /at least one of transfer/],
    [{ commands: { transfr: randomTransfer } }, /did you mean "transfer"/],
    [{ invariant: undefined }, /options\.invariant/],
    [{ runs: 0 }, /options\.runs/],
    [{ previousCommands: scenario.commands }, /has no previous version/],
  ] as const) {
    const run = simulateMachine(defineBank(transfer), { ...scenario, ...options } as never);
    await t.throwsAsync(run, { code: 'invalidArgument', message });
  }
});
