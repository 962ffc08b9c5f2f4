import type {
  MachineCommandContext,
  MachineDefinition,
} from '../../../machines/contract/definition.ts';

/* A custom state machine in two versions, which simulations run and upgrade. */

export type SampleInput = { readonly name: string; readonly amount: number };
type Entry = { readonly name: string; readonly atMs: number };
type Ledger = { balances: Record<string, number>; recent: Entry[] };
type Accounts = { accounts: Record<string, { balance: number }>; recent: Entry[] };

const recentMax = 4;

function remember(recent: Entry[], name: string, { nowMs }: MachineCommandContext): void {
  if (recent.push({ name, atMs: nowMs }) > recentMax) recent.shift();
}

const firstVersion: MachineDefinition = {
  name: 'ledger',
  version: 1,
  initial: { balances: {}, recent: [] } satisfies Ledger,
  commands: {
    add({ balances, recent }: Ledger, { name, amount }: SampleInput, context) {
      const balance = (balances[name] ?? 0) + amount;
      balances[name] = balance;
      remember(recent, name, context);
      // Throw after the changes, so that they have to be discarded.
      if (balance < 0) throw new Error(`${name} is overdrawn`);
      return balance;
    },
    close({ balances }: Ledger, { name }: SampleInput) {
      delete balances[name];
      return Object.keys(balances);
    },
  },
  queries: { all: (state: Ledger) => state },
};

export const sampleMachine: MachineDefinition = {
  name: 'ledger',
  version: 2,
  previous: firstVersion,
  migrate: ({ balances, recent }: Ledger): Accounts => ({
    accounts: Object.fromEntries(
      Object.entries(balances).map(([name, balance]) => [name, { balance }]),
    ),
    recent,
  }),
  initial: { accounts: {}, recent: [] } satisfies Accounts,
  commands: {
    add({ accounts, recent }: Accounts, { name, amount }: SampleInput, context) {
      const account = accounts[name] ?? { balance: 0 };
      accounts[name] = account;
      account.balance += amount;
      remember(recent, name, context);
      if (account.balance < 0) throw new Error(`${name} is overdrawn`);
      return account;
    },
    close({ accounts }: Accounts, { name }: SampleInput) {
      delete accounts[name];
      return Object.keys(accounts);
    },
  },
  queries: { all: (state: Accounts) => state },
};
