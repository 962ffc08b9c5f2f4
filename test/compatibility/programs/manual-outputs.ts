import type { Release } from '../release-table.ts';

/**
 * Two kinds of program run until they are stopped. A `mail worker` processes a job of the queue
 * `mail`, and a `read model` adds up the streams of `accounts/` in PostgreSQL.
 */
type Output = RegExp | 'mail worker' | 'read model';

/**
 * The output of the manual's programs, by the first release that has each and by `PAGE#NAME`. A
 * program without a row must succeed and print no error.
 */
export const manualOutputs: Readonly<Partial<Record<Release, Readonly<Record<string, Output>>>>> = {
  '0.3.0': {
    'README.md#1': 'mail worker',
    'README.md#2': /^hello\n$/,
    'docs/coming-from-bullmq.md#1': 'mail worker',
    'docs/jobs.md#1': /^sent to ada\n$/,
  },
  '0.4.0': {
    'README.md#1': /^1 { mode: 'on' }\n$/,
    'README.md#counter.mjs': /^$/,
    'README.md#2': /^5\n$/,
    'README.md#3': /^sent to ada\n$/,
    'docs/guides/custom-state-machines.md#bank.mjs': /^$/,
    'docs/guides/custom-state-machines.md#app.mjs': /^7\n$/,
    'docs/guides/custom-state-machines.md#bank-2.mjs': /^$/,
    'docs/guides/jobs.md#1': /^{ width: 400 }\n$/,
    'docs/guides/jobs.md#2': /^true { revision: 2 }\n$/,
    'docs/guides/jobs.md#3': /^25\n$/,
    'docs/guides/jobs.md#4': /^500\n$/,
    'docs/guides/jobs.md#5': /^[\d-]+T08:00:00/,
    'docs/guides/journal.md#1': /^\d+ { hello: 'world' }\n\d+ { answer: 42 }\n$/m,
    'docs/guides/key-value.md#1': /^app\/colour blue\n.*^true \[.*^put app\/visits 1\n$/ms,
    'docs/guides/leases-and-locks.md#1': /^worker-a leads with token \d+\n$/,
    'docs/guides/migrating-from-bullmq.md#1': /^hello, ada { completed: 1 }\n$/,
    'docs/guides/testing-your-code.md#1': /\bpass 1\n/,
    'docs/guides/testing-your-code.md#2': /book: { succeeded: [1-9]/,
    'docs/quick-start.md#1': /^Rome\n$/,
    'docs/reference/sdk.md#1': /key: 'config\/mode',\s+value: 'on'/,
    'docs/reference/sdk.md#2': /^hello\n$/,
    'docs/reference/sdk.md#3': /^done {.*key: 'city'/s,
    'docs/reference/sdk.md#4': /election won: leader of term/,
  },
  '0.5.0': {
    'README.md#1': /^1 { mode: 'on' }\n$/,
    'README.md#4': /^$/,
    'docs/guides/custom-state-machines.md#bank-2.mjs': /^$/,
    'docs/guides/jobs.md#2': /^true { revision: 2 }\n$/,
    'docs/guides/jobs.md#4': /^shipped\n$/,
    'docs/guides/jobs.md#5': /^500\n$/,
    'docs/guides/key-value.md#1': /^app\/colour blue\n.*^true \[.*^put app\/visits 2\n$/ms,
    'docs/guides/migrating-from-bullmq.md#1': /^sent to ada\n$/,
    'docs/guides/testing-your-code.md#1': /\bpass 1\n/,
    'docs/quick-start.md#1': /^Rome\n$/,
    'docs/reference/sdk.md#3': /^done {.*key: 'city'/s,
    'docs/reference/sdk.md#4': /election won: leader of term/,
  },
  '0.6.0': {
    'docs/guides/durable-steps.md#1': /^shipped \S+, approved by ada\n$/,
  },
  '0.7.0': {
    'docs/guides/durable-steps.md#2': /^200, dead, 400\n$/,
    'docs/guides/durable-steps.md#3': /^charged\n$/,
    'docs/guides/journal.md#2': /^\[ 'placed', 'paid' \]\n$/,
    'docs/guides/journal.md#3': /^added 1 job\n$/,
    'docs/operations/continuous-backup.md#undo-delete.mjs': /^$/,
  },
  '0.8.0': {
    'README.md#1': /^\[ 'placed', 'confirmed' \]\n$/,
    'README.md#2': /^orders to ship: 1\n$/,
    'docs/guides/journal.md#2': /^\[ 'placed', 'paid' \]\n$/,
  },
  '0.9.0': {
    'README.md#1': /^event: paid\npaid orders: 1\njobs ready: \d+\n$/,
    'docs/guides/consumers.md#1': /^added 1 job\n$/,
    'docs/guides/consumers.md#2': /^orders to ship: 2\n$/,
    'docs/guides/journal.md#2': /^paid\n$/,
    'docs/guides/read-model.md#1': 'read model',
    'docs/quick-start.md#2': /placed\nconfirmed\n$/,
  },
  '0.10.0': {
    'docs/guides/journal.md#3': /^300\nforgotten\n$/,
    'docs/guides/read-model.md#2': /^0\n$/,
  },
};
