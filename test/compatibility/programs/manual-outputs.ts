/**
 * A `read model` adds up the streams of `accounts/` in PostgreSQL, and a `chat` replies over HTTP,
 * until they are stopped. A `module` runs only as part of another program.
 */
type Output = RegExp | 'read model' | 'chat' | 'module';

/**
 * The output of the programs in the previous release's manual, by `PAGE#NAME`. Each page starts with
 * an empty cluster. A program without a row must succeed and print no error.
 */
export const manualOutputs: Readonly<Record<string, Output>> = {
  'README.md#1': /^event: paid\npaid orders: 1\njobs ready: \d+\n$/,
  'docs/guides/browser-streams.md#chat.mjs': 'module',
  'docs/guides/browser-streams.md#server.mjs': 'chat',
  'docs/guides/consumers.md#1': /^added 1 job\n$/,
  'docs/guides/consumers.md#2': /^orders to ship: 1\n$/,
  'docs/guides/custom-state-machines.md#bank.mjs': /^$/,
  'docs/guides/custom-state-machines.md#app.mjs': /^7\n$/,
  'docs/guides/custom-state-machines.md#bank-2.mjs': /^$/,
  'docs/guides/durable-steps.md#1': /^shipped \S+, approved by ada\n$/,
  'docs/guides/durable-steps.md#2': /^200, dead, 400\n$/,
  'docs/guides/durable-steps.md#3': /^charged\n$/,
  'docs/guides/jobs.md#1': /^{ width: 400 }\n$/,
  'docs/guides/jobs.md#2': /^25\n$/,
  'docs/guides/jobs.md#3': /^shipped\n$/,
  'docs/guides/jobs.md#4': /^[\d-]+T08:00:00/,
  'docs/guides/journal.md#1': /^\d+ { hello: 'world' }\n\d+ { answer: 42 }\n$/m,
  'docs/guides/journal.md#2': /^paid\n$/,
  'docs/guides/journal.md#3': /^300\nforgotten\n$/,
  'docs/guides/key-value.md#1': /^app\/colour blue\n.*^true \[.*^put app\/visits 2\n$/ms,
  'docs/guides/leases-and-locks.md#1': /^worker-a leads with token \d+\n$/,
  'docs/guides/migrating-from-bullmq.md#1': /^sent to ada\n$/,
  'docs/guides/read-model.md#1': 'read model',
  'docs/guides/read-model.md#2': /^12\n$/,
  'docs/guides/testing-your-code.md#1': /\bpass 1\n/,
  'docs/guides/testing-your-code.md#2': /book: { succeeded: [1-9]/,
  'docs/operations/continuous-backup.md#undo-delete.mjs': /^$/,
  'docs/quick-start.md#1': /^Rome\n$/,
  'docs/quick-start.md#2': /placed\nconfirmed\n$/,
  'docs/reference/sdk.md#1': /^done {.*key: 'city'/s,
  'docs/reference/sdk.md#2': /election won: leader of term/,
};
