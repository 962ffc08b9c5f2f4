import type { Operation } from '../../../src/machines/runtime/registry.ts';
import { singleOperation } from '../../../src/machines/runtime/transaction.ts';
import type { TrimOptions } from '../../../src/sdk/client/journal/journal-trim.ts';
import { until } from '../../fixtures/until.ts';
import { type Calls, type Row, row, type Scene } from './row.ts';

type Rule = { readonly prefix: string; readonly maxAgeMs: number; readonly maxBytes?: number };
type RuleList = { rules: { prefix: string; size_bytes: number }[]; measuring?: true };

const dayMs = 86_400_000;
const mebibyte = 2 ** 20;
const noJournal = { skip: 'it has no journal' } as const;
const onlyOurs = { bullmq: noJournal, etcd: noJournal };
const noRules = { skip: 'it has no calls for retention rules' } as const;
const unconfirmed = (reason: RegExp) => ({ code: 'unconfirmedLoss', reason }) as const;
const notWildcard = /\* is not a wildcard/;

const readRules = ({ send }: Scene) => send<RuleList>('GET', '/v1/retention');

async function listJournal(scene: Scene): Promise<string[]> {
  const { log } = scene.client;
  return [
    ...(await log.streams()).streams.map(({ name }) => name),
    ...(await readRules(scene)).rules.map(({ prefix }) => `rule ${prefix}`),
    ...(await log.consumers()).map(({ name }) => `consumer ${name}`),
  ];
}

export async function clearJournal(scene: Scene): Promise<void> {
  const { client, send } = scene;
  for (const { prefix } of (await readRules(scene)).rules)
    await send('DELETE', `/v1/retention?prefix=${prefix}&confirm=true`);
  for (const { name } of await client.log.consumers())
    await transact(scene, { op: 'remove_consumer', name });
  const { last } = await client.log.append([{}]);
  await client.log.trim({ before: last + 1 });
}

const toTransaction = (operation: object) =>
  // biome-ignore lint/suspicious/noThenProperty: the field of the HTTP API
  ['POST', '/v1/txn', { then: [operation] }] as const;
const transact = ({ send }: Scene, operation: object) => send(...toTransaction(operation));

/** Sets the rules, and appends an entry to each stream. Returns the next sequence number. */
const fill =
  (streams: readonly string[], ...rules: readonly Rule[]) =>
  async ({ client, send }: Scene): Promise<number> => {
    for (const rule of rules) await send('PUT', '/v1/retention', rule);
    let next = 0;
    for (const stream of streams) next = (await client.log.append([{}], { stream })).last + 1;
    return next;
  };

/** Like `fill`, and waits until all entries are a second old. */
const fillAndAge: typeof fill =
  (streams, ...rules) =>
  async scene => {
    const next = await fill(streams, ...rules)(scene);
    const preview = () => scene.client.log.trim({ olderThanMs: 1000, dryRun: true });
    await until('the age', async () => (await preview()).trimmed === streams.length);
    return next;
  };

/** Sets the rules, and waits until the leader has measured 1.5 MiB in `mail/legal/`. */
const fillMail =
  (...rules: readonly Rule[]) =>
  async (scene: Scene): Promise<void> => {
    await fill([], ...rules)(scene);
    const entries = Array(1500).fill({ text: 'x'.repeat(1024) });
    await scene.client.log.append(entries, { stream: 'mail/legal/1' });
    await until('the size', async () => {
      const { rules, measuring } = await readRules(scene);
      return !measuring && rules.some(({ size_bytes: bytes }) => bytes > mebibyte);
    });
  };

const toFlag = (flag: string, value: unknown): string[] =>
  value === undefined ? [] : value === true ? [flag] : [flag, String(value)];

const trim = (getOptions: (next: number) => TrimOptions) =>
  ({
    list: listJournal,
    ...onlyOurs,
    http: next => ['POST', '/v1/entries/trim', getOptions(next)],
    sdk: ({ client }, next) => client.log.trim({ ...getOptions(next), timeoutMs: 5000 }),
    cli(next) {
      const { stream, prefix, before, olderThanMs, force, confirm } = getOptions(next);
      return [
        'trim',
        ...toFlag('--stream', stream),
        ...toFlag('--prefix', prefix),
        ...toFlag('--before', before),
        ...toFlag('--older-than', olderThanMs && `${olderThanMs / 1000}s`),
        ...toFlag('--force', force),
        ...toFlag('--yes', confirm),
      ];
    },
  }) satisfies Calls<number> & Pick<Row, 'list'>;

const ruleCalls = { list: listJournal, sdk: noRules, ...onlyOurs };

const setRule = (rule: Rule, confirm?: true) => ({
  ...ruleCalls,
  http: () => ['PUT', '/v1/retention', { ...rule, confirm }] as const,
  cli: () => [
    ...['retention', 'set', rule.prefix, `${rule.maxAgeMs / 1000}s`],
    ...toFlag('--max-size', rule.maxBytes),
    ...toFlag('--yes', confirm),
  ],
});

const removeRule = (prefix: string, confirm?: true) => ({
  ...ruleCalls,
  http: () =>
    ['DELETE', `/v1/retention?prefix=${prefix}${confirm ? '&confirm=true' : ''}`] as const,
  cli: () => ['retention', 'remove', prefix, ...toFlag('--yes', confirm)],
});

const customers = ['customers/17', 'customers/17/profile', 'customers/170/profile'];
const shop = ['eu/orders/17', 'logs/web'];
const orderRule = { prefix: 'eu/orders/', maxAgeMs: 3650 * dayMs };
const wholeShop = [...shop, 'rule eu/orders/'];
const keptOrders = unconfirmed(/the rule for "eu\/orders\/" keeps for 3650 days/);
const mailRule = { prefix: 'mail/', maxAgeMs: 9 * dayMs };
const smallMailRule = { ...mailRule, maxBytes: mebibyte };
const legalRule = { ...mailRule, prefix: 'mail/legal/' };

async function addLaggingConsumer(scene: Scene): Promise<number> {
  await transact(scene, { op: 'open_consumer', name: 'index', prefix: 'logs/' });
  return await fill(['logs/web'])(scene);
}

const trimRows: readonly Row[] = [
  row({
    title: 'a trim of a prefix that covers other names is refused',
    prepare: fill(customers),
    ...trim(() => ({ prefix: 'customers/17' })),
    refusal: unconfirmed(/such as "customers\/170\/profile"/),
    remains: customers,
  }),
  row({
    title: 'a confirmed trim deletes the other names too',
    prepare: fill([...customers, 'customers/18']),
    ...trim(() => ({ prefix: 'customers/17', confirm: true })),
    remains: ['customers/18'],
  }),
  row({
    title: 'a trim of a prefix that covers one name deletes the streams of that name',
    prepare: fill(customers),
    ...trim(() => ({ prefix: 'customers/170' })),
    remains: ['customers/17', 'customers/17/profile'],
  }),
  row({
    title: 'a trim by age of entries that a rule keeps is refused',
    prepare: fillAndAge(shop, orderRule),
    ...trim(() => ({ olderThanMs: 1000 })),
    refusal: keptOrders,
    remains: wholeShop,
  }),
  row({
    title: 'a trim of a prefix around that of a rule is refused, even with force',
    prepare: fill(shop, orderRule),
    ...trim(() => ({ prefix: 'eu/', force: true })),
    refusal: keptOrders,
    remains: wholeShop,
  }),
  row({
    title: 'a trim that ends before the entries of a rule needs no confirmation',
    prepare: fill(shop.toReversed(), orderRule),
    ...trim(next => ({ before: next - 1 })),
    remains: ['eu/orders/17', 'rule eu/orders/'],
  }),
  row({
    title: 'a trim that names the prefix of a rule deletes its entries',
    prepare: fill(shop, orderRule),
    ...trim(() => ({ prefix: 'eu/orders/' })),
    remains: ['logs/web', 'rule eu/orders/'],
  }),
  row({
    title: 'a trim of the empty prefix is refused',
    prepare: fill(shop),
    ...trim(() => ({ prefix: '', confirm: true })),
    refusal: { code: 'wrongShape', reason: /expected 1 to 256 bytes/ },
    remains: shop,
  }),
  row({
    title: 'a trim of entries that a consumer needs is refused, even if it is confirmed',
    prepare: addLaggingConsumer,
    ...trim(() => ({ prefix: 'logs/', confirm: true })),
    refusal: { code: 'consumerBehind', reason: /the consumer "index"/ },
    remains: ['logs/web', 'consumer index'],
  }),
];

const ruleRows: readonly Row[] = [
  row({
    title: 'a rule whose prefix covers other names is refused',
    prepare: fill(['log/web', 'logistics/7']),
    ...setRule({ prefix: 'log', maxAgeMs: dayMs }),
    refusal: unconfirmed(/such as "logistics\/7"/),
    remains: ['log/web', 'logistics/7'],
  }),
  row({
    title: 'a rule whose prefix would cover later names is refused',
    prepare: fill(['logs/web']),
    ...setRule({ prefix: 'tenants/1', maxAgeMs: dayMs }),
    refusal: unconfirmed(/such as "tenants\/10"/),
    remains: ['logs/web'],
  }),
  row({
    title: 'a confirmed rule covers the other names too',
    prepare: fill(['logistics/7']),
    ...setRule({ prefix: 'log', maxAgeMs: dayMs }, true),
    remains: ['logistics/7', 'rule log'],
  }),
  row({
    title: 'a rule whose age would delete entries at once is refused',
    prepare: fillAndAge(shop),
    ...setRule({ prefix: 'logs/', maxAgeMs: 1000 }),
    refusal: unconfirmed(/an age of 1 second would trim 1 entry of 1 stream/),
    remains: shop,
  }),
  row({
    title: 'a rule whose size would delete entries at once is refused',
    prepare: fillMail(mailRule),
    ...setRule(smallMailRule),
    refusal: unconfirmed(/a size of 1 MiB would trim up to/),
    remains: ['mail/legal/1', 'rule mail/'],
  }),
  row({
    title: 'the removal of a rule is refused if the next one would delete entries at once',
    prepare: fillMail(smallMailRule, legalRule),
    ...removeRule('mail/legal/'),
    refusal: unconfirmed(/the rule for "mail\/" will keep .* its size would trim up to/),
    remains: ['mail/legal/1', 'rule mail/', 'rule mail/legal/'],
  }),
  row({
    title: 'a confirmed removal leaves the entries to the next rule',
    prepare: fillMail(smallMailRule, legalRule),
    ...removeRule('mail/legal/', true),
    list: async scene => (await readRules(scene)).rules.map(({ prefix }) => prefix),
    remains: ['mail/'],
  }),
];

const store =
  (operation: Operation) =>
  ({ servers }: Scene) =>
    servers.transact(singleOperation(operation), { timeoutMs: 30_000 });

const usage = ['usage/t1'];
const usageRow = { prepare: fill(usage), list: listJournal, remains: usage, ...onlyOurs };

const patternRows: readonly Row[] = [
  row({
    title: 'a read of a pattern is refused',
    ...usageRow,
    http: () => ['GET', '/v1/entries?prefix=usage/*'],
    sdk: ({ client }) => client.log.read({ prefix: 'usage/*' }),
    cli: () => ['log', '--prefix', 'usage/*'],
    refusal: { code: 'badParameter', reason: notWildcard },
  }),
  row({
    title: 'a tail of a pattern is refused',
    ...usageRow,
    http: () => ['GET', '/v1/entries/tail?prefix=usage/*'],
    sdk: ({ client }) => Array.fromAsync(client.log.tail({ prefix: 'usage/*' })),
    cli: () => ['log', '--follow', '--prefix', 'usage/*'],
    refusal: { code: 'badParameter', reason: notWildcard },
  }),
  row({
    title: 'a listing of the streams of a pattern is refused',
    ...usageRow,
    http: () => ['GET', '/v1/streams?prefix=usage/*'],
    sdk: ({ client }) => client.log.streams({ prefix: 'usage/*' }),
    cli: () => ['stream', 'list', '--prefix', 'usage/*'],
    refusal: { code: 'badParameter', reason: notWildcard },
  }),
  row({
    title: 'a consumer of a pattern is refused',
    ...usageRow,
    http: () => toTransaction({ op: 'open_consumer', name: 'billing', prefix: 'usage/*' }),
    sdk: ({ client }) => client.log.consume('billing', () => {}, { prefix: 'usage/*' }),
    cli: { skip: 'no command creates a consumer' },
    refusal: { code: 'wrongShape', reason: notWildcard },
  }),
  row({
    title: 'a trim of a pattern is refused, even if it is confirmed',
    ...usageRow,
    ...trim(() => ({ prefix: 'usage/*', confirm: true })),
    refusal: { code: 'wrongShape', reason: notWildcard },
  }),
  row({
    title: 'a rule for a pattern is refused',
    ...usageRow,
    ...setRule({ prefix: 'usage/*', maxAgeMs: dayMs }),
    refusal: { code: 'wrongShape', reason: notWildcard },
  }),
  row({
    title: 'a stream whose name looks like a pattern can be deleted',
    prepare: fill(['usage/*', ...usage]),
    ...trim(() => ({ stream: 'usage/*' })),
    remains: usage,
  }),
  row({
    title: 'a stored rule for a pattern can be removed',
    prepare: store({ op: 'journal.setRule', prefix: 'usage/*', maxAgeMs: dayMs }),
    ...removeRule('usage/*'),
    remains: [],
  }),
  row({
    title: 'a stored consumer of a pattern can be removed',
    ...usageRow,
    prepare: store({
      op: 'journal.openConsumer',
      name: 'billing',
      stream: undefined,
      prefix: 'usage/*',
      next: 0,
    }),
    http: () => toTransaction({ op: 'remove_consumer', name: 'billing' }),
    sdk: ({ client }) =>
      client.transaction({ success: [{ op: 'removeConsumer', name: 'billing' }] }),
    cli: () => ['consumer', 'remove', 'billing'],
    remains: [],
  }),
];

export const journalRows: readonly Row[] = [...trimRows, ...ruleRows, ...patternRows];
