import { setImmediate as yieldToEventLoop } from 'node:timers/promises';
import test, { type ExecutionContext } from 'ava';
import type { Client } from '../../../src/sdk/client.ts';
import { createServer } from '../../host/core/stream-cases.ts';
import { connectToFixture } from './journal-server.ts';
import { withMockGateways } from './mock-gateways.ts';

const warnings: string[] = [];
process.removeAllListeners('warning').on('warning', ({ message }) => warnings.push(message));

async function takeWarnings(): Promise<string[]> {
  await yieldToEventLoop();
  return warnings.splice(0);
}

async function open(t: ExecutionContext): Promise<Client> {
  const client = connectToFixture(await createServer('a'));
  t.teardown(() => client.close());
  return client;
}

const invalid = (message: RegExp) => ({ code: 'invalidArgument', message });

type Call = (client: Client, fields: never) => unknown;
const withFields = <Base extends object>(base: Base, fields: object): Base => ({
  ...base,
  ...fields,
});
const operation =
  (base: object): Call =>
  (client, fields) =>
    client.transaction({ success: [withFields(base, fields) as never] });
const range = { prefix: 'a' };
const write = 'fence idempotencyKey';

/** Each call, with the fields that select, guard or bound it. */
const exactFields: readonly (readonly [names: string, call: Call])[] = [
  [`stream after ${write}`, ({ log }, fields) => log.append([{}], fields)],
  ['stream prefix after since until', ({ log }, fields) => log.read(fields)],
  ['stream prefix from after since until', ({ log }, fields) => log.scan(fields)],
  ['stream prefix from since', ({ log }, fields) => log.tail(fields)],
  ['stream prefix from handlerTimeoutMs', ({ log }, fields) => log.consume('c', String, fields)],
  ['stream prefix before olderThanMs dryRun', ({ log }, fields) => log.trim(fields)],
  ['prefix', ({ log }, fields) => log.streams(fields)],
  ['revision', ({ kv }, fields) => kv.get('a', fields)],
  [`ttlMs lease ${write}`, ({ kv }, fields) => kv.put('a', '', fields)],
  ['exists value revision version', ({ kv }, fields) => kv.compareAndSet('a', fields, '')],
  [write, ({ kv }, fields) => kv.increment('a', 1, fields)],
  [write, ({ kv }, fields) => kv.delete('a', fields)],
  [`prefix start end ${write}`, ({ kv }, fields) => kv.deleteRange(withFields(range, fields))],
  ['prefix revision', ({ kv }, fields) => kv.list(withFields(range, fields))],
  ['prefix revision', ({ kv }, fields) => kv.count(withFields(range, fields))],
  ['prefix revision', ({ kv }, fields) => kv.scan(withFields(range, fields)).next()],
  ['key prefix after', ({ kv }, fields) => kv.watch(withFields(range, fields))],
  ['waitMs', ({ locks }, fields) => locks.acquire('a', fields)],
  ['waitMs', (client, fields) => client.election('a').campaign('me', fields)],
  ['service idempotencyKey', ({ services }, fields) => services.restart('a', fields)],
  ['compare success failure', (client, fields) => client.transaction(fields)],
  [
    'is',
    (client, fields) =>
      client.transaction({ compare: [withFields({ key: 'a', value: 1 }, fields)] }),
  ],
  ['by', operation({ op: 'increment', key: 'a' })],
  [write, (client, fields) => client.transaction({}, fields)],
  ['stream after', operation({ op: 'append', entries: [{}] })],
  ['limit', operation({ op: 'list', ...range })],
  ['from', operation({ op: 'moveConsumer', name: 'c', next: 1 })],
  ['minVersion', operation({ op: 'call', machine: 'm', command: 'c' })],
  [
    'queue id deduplication group after runAt delayMs ttlMs timeoutMs',
    (client, fields) =>
      client.transaction({
        success: [{ op: 'addJobs', jobs: [withFields({ payload: 1 }, fields)] }],
      }),
  ],
];

test.serial(
  'a field that selects, guards or bounds a call is refused if it is undefined',
  async t => {
    await withMockGateways([() => t.fail('a request was sent')], async ({ client }) => {
      for (const [names, call] of exactFields) {
        for (const name of names.split(' ')) {
          const run = async () => await call(client, { [name]: undefined } as never);
          await t.throwsAsync(run, invalid(new RegExp(`\\.${name} is undefined`)), String(call));
        }
      }
    });
  },
);

test.serial('kv.increment refuses an amount that is passed but undefined', async t => {
  await withMockGateways([() => t.fail('a request was sent')], async ({ client: { kv } }) => {
    const by = undefined as never;
    await t.throwsAsync(kv.increment('a', by), invalid(/by is (undefined|missing)/));
    await t.throwsAsync(kv.increment('a', by, {}), invalid(/by is (undefined|missing)/));
  });
});

test.serial('a cursor, a history and a setting with a default may be undefined', async t => {
  const { log } = await open(t);
  const unset = { history: undefined, signal: undefined, timeoutMs: undefined };
  await log.append([{}], { stream: 'new', after: 0, ...unset });
  const { entries } = await log.read({
    stream: 'new',
    from: undefined,
    limit: undefined,
    ...unset,
  });
  t.is(entries.length, 1);
});

test.serial(
  "a prefix that looks like a pattern is refused, but a stream's exact name may have a *",
  async t => {
    const { log } = await open(t);
    for (const prefix of ['logs*', 'logs/*', 'a/*/b'])
      await t.throwsAsync(log.read({ prefix }), {
        code: 'badParameter',
        message: /not a wildcard/,
      });
    await log.append([{}], { stream: 'routes/*' });
    t.is((await log.read({ stream: 'routes/*' })).entries.length, 1);
    await log.append([{}], { stream: 'sums/2*3' });
    t.is((await log.read({ prefix: 'sums/2*3' })).entries.length, 1);
  },
);

test.serial('< and > refuse an object or null', async t => {
  const client = await open(t);
  for (const value of [{ value: '9' }, null]) {
    const compare = [{ key: 'a', is: '>', value }] as const;
    await t.throwsAsync(client.transaction({ compare }), invalid(/Number\(item\.value\)/));
  }
});

class Money {
  readonly #cents = 500;
  format(): string {
    return `${this.#cents} cents`;
  }
}

test.serial('an instance is refused if JSON would drop some of its state', async t => {
  class Price extends Money {
    readonly currency = 'EUR';
  }
  const amounts = new WeakMap<object, number>();
  class Compiled {
    get cents(): number | undefined {
      return amounts.get(this);
    }
  }
  class Model {
    readonly id = 1;
  }
  const model = Object.defineProperty(new Model(), 'cents', { value: 500 });
  const { log } = await open(t);
  for (const amount of [new Money(), new Price(), new Compiled(), model]) {
    const message = new RegExp(
      `entries\\.0\\.amount is an instance of ${amount.constructor.name} `,
    );
    await t.throwsAsync(log.append([{ amount }]), invalid(message));
  }
});

test.serial('an instance is stored if it has toJSON, or if all its fields are public', async t => {
  class Marker {
    describe(): string {
      return 'marker';
    }
  }
  class Total extends Money {
    toJSON(): string {
      return this.format();
    }
  }
  class Line {
    static #count = 0;
    readonly id = ++Line.#count;
    readonly color = '#fff';
    get label(): string {
      return this.#format();
    }
    #format(): string {
      return `#${this.id}`;
    }
  }
  const { log } = await open(t);
  await log.append([{ a: new Marker(), b: new Total(), c: new Line(), d: Object.create(null) }]);
  const { entries } = await log.read();
  t.deepEqual(entries.at(-1)?.data, { a: {}, b: '500 cents', c: { id: 1, color: '#fff' }, d: {} });
});

test.serial(
  'a consumer that one client runs twice warns, unless the first was stopped',
  async t => {
    const { log } = await open(t);
    const start = (name: string) => {
      const stop = new AbortController();
      const ended = log
        .consume(name, () => undefined, { signal: stop.signal })
        .catch(() => undefined);
      t.teardown(() => ended);
      t.teardown(() => stop.abort());
      return stop;
    };
    start('mail').abort();
    const running = [start('mail'), start('other')];
    t.deepEqual(warnings, []);
    running.push(start('mail'));
    for (const stop of running) stop.abort();
    const [warning = '', ...rest] = await takeWarnings();
    t.regex(warning, /already runs the consumer "mail"/);
    t.deepEqual(rest, []);
  },
);

test.serial('a read refuses options that contradict "after", before anything is sent', async t => {
  await withMockGateways([() => t.fail('a request was sent')], async ({ client: { log } }) => {
    const options = { stream: 'a', after: 1 };
    t.throws(() => log.scan({ prefix: 'a', after: 1 }), invalid(/after needs "stream"/));
    t.throws(() => log.scan({ ...options, from: 2 }), invalid(/"from"/));
    t.throws(() => log.scan({ ...options, allowTruncated: true }), invalid(/"allowTruncated"/));
    await t.throwsAsync(log.read({ ...options, order: 'descend' }), invalid(/ascending/));
  });
});
