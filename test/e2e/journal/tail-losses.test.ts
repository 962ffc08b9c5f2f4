import test, { type ExecutionContext } from 'ava';
import type { Client } from '../../../src/sdk/client/client.ts';
import { runCli } from '../../fixtures/cli-runner.ts';
import { TestCluster } from '../../fixtures/test-cluster.ts';
import { until } from '../../fixtures/until.ts';
import { openClient, transports } from '../../sdk/client/conformance.ts';

type Log = Client['log'];

async function start(t: ExecutionContext) {
  const cluster = await TestCluster.start(t, { count: 1 });
  const clients = transports.map(transport => openClient(cluster, transport));
  t.teardown(() => Promise.all(clients.map(client => client.close())));
  const { log } = clients[0] as Client;
  const say = async (stream: string, text: string) =>
    (await log.append([{ text }], { stream })).last;
  return { cluster, logs: clients.map(client => client.log), log, say };
}

/** Returns a list that gets the text of each entry, and the code of an error. */
function follow(log: Log, options: Parameters<Log['tail']>[0]): string[] {
  const seen: string[] = [];
  const read = async (): Promise<void> => {
    for await (const { data } of log.tail<{ text: string }>(options)) seen.push(data.text);
  };
  read().catch(error => seen.push(error.code));
  return seen;
}

async function settle(tails: readonly string[][], text: string): Promise<string[]> {
  const isDone = (seen: string[]) => seen.some(item => item === text || item.length > 1);
  await until(`"${text}" or an error`, () => tails.every(isDone));
  return [...new Set(tails.map(seen => seen.join(' ')))];
}

test.serial('a tail that resumes after a trim fails in every interface', async t => {
  const { cluster, logs, log, say } = await start(t);
  const stream = 'chat';
  for (const text of 'abcd') await say(stream, text);
  const resume = (...starts: object[]) =>
    settle(
      logs.flatMap(each => starts.map(start => follow(each, start))),
      'd',
    );
  const starts = [
    { stream, after: 1 },
    { stream, from: 2 },
    { prefix: 'ch', from: 2 },
    { from: 2 },
  ];
  t.deepEqual(await resume(...starts), ['b c d']);
  await log.trim({ stream, before: 4 });
  t.deepEqual(await resume(...starts, { since: new Date(0) }), ['forgotten']);
  t.deepEqual(await resume({ from: 2, allowTruncated: true }), ['d']);
  for (const query of ['from=1', 'after=0']) {
    const url = `${cluster.url}/v1/entries/tail?stream=chat&${query}`;
    const response = await fetch(url, { headers: { 'Last-Event-ID': '1' } });
    t.like(await response.json(), { status: 410, code: 'forgotten' });
  }
  const print = (...flags: string[]) =>
    runCli(['log', '--url', cluster.url, '--stream', stream, '--limit', '1', ...flags]);
  t.regex((await print('--from', '2')).stderr, /before 4; pass --allow-truncated[^"]*$/);
  for (const each of logs) {
    const advice = { options: ['allowTruncated'] };
    const tail = each.tail({ stream, from: 2 })[Symbol.asyncIterator]();
    for (const read of [() => each.read({ stream, from: 2 }), () => tail.next()])
      t.like(await t.throwsAsync(read, { message: /before 4; pass "allowTruncated"/ }), { advice });
  }
  t.regex((await print('--after', '1', '--follow')).stderr, /removed its entries before 4/);
  t.like(await print(), { code: 1, stdout: '' });
  for (const flags of [
    ['--from', '2', '--allow-truncated'],
    ['--after', '3', '--follow'],
  ])
    t.like(await print(...flags), { code: 0, stdout: '4\t{"text":"d"}\n' });
});

test.serial(
  'a reader with a time fails in every interface only if it may lack an entry',
  async t => {
    const { cluster, logs, log, say } = await start(t);
    const waitForLaterTime = async (): Promise<string> => {
      const nowMs = Date.now();
      await until('the clock to advance', () => Date.now() > nowMs + 1);
      return new Date(nowMs + 1).toISOString();
    };
    await say('w/1', 'a');
    await say('w/2', 'b');
    const time = await waitForLaterTime();
    await say('w/1', 'c');
    await log.trim({ stream: 'w/1', before: 3 });
    const early = new Date(0).toISOString();
    const open = (options: object) =>
      logs.flatMap(each =>
        [{ stream: 'w/1' }, { prefix: 'w/' }].map(filter =>
          follow(each, { ...filter, ...options }),
        ),
      );
    t.deepEqual(await settle(open({ since: early }), 'c'), ['forgotten']);
    t.deepEqual(await settle(open({ since: early, allowTruncated: true }), 'c'), ['c', 'b c']);
    t.deepEqual(await settle(open({ since: time }), 'c'), ['c']);
    for (const [query, status] of [
      [`since=${early}`, 410],
      [`since=${early}&allowTruncated=true`, 200],
      [`since=${time}`, 200],
    ] as const) {
      const response = await fetch(`${cluster.url}/v1/entries/tail?prefix=w/&${query}`);
      t.is(response.status, status, query);
      await response.body?.cancel();
    }
    const { body } = await cluster.get(`/v1/entries?prefix=w/&until=${time}`);
    t.like(body, { truncated: true, truncated_stream: 'w/1' });
    const print = (...flags: string[]) => runCli(['log', '--url', cluster.url, ...flags]);
    t.like(await print('--prefix', 'w/', '--since', time), {
      code: 0,
      stdout: '3\t{"text":"c"}\n',
    });
    for (const flags of [
      ['--prefix', 'w/', '--until', time],
      ['--prefix', 'w/', '--from', '1'],
      ['--stream', 'w/1'],
    ]) {
      const { code, stderr } = await print(...flags);
      t.is(code, 1);
      t.regex(stderr, /the stream "w\/1".*pass --allow-truncated/);
      t.notRegex(stderr, /allowTruncated|asOf|"after"/);
    }
  },
);

test.serial(
  'a deletion ends only the tails with a position in its stream, also shared ones',
  async t => {
    const { logs, log, say } = await start(t);
    await say('old', 'x');
    await log.trim({ before: 2 });
    const others = Array.from({ length: 70 }, (_, at) => `chat/1${at}`);
    for (const stream of ['chat/1', ...others]) await say(stream, 'a');
    const open = (start: object) => logs.map(each => follow(each, start));
    const openBoth = () =>
      [{ after: 0 }, { from: 1 }].flatMap(start => open({ stream: 'chat/1', ...start }));
    const dedicated = openBoth();
    await settle(dedicated, 'a');
    const spared = others.flatMap(stream => open({ stream, after: 0 }));
    await settle(spared, 'a');
    const ended = [...dedicated, ...openBoth()];
    spared.push(...open({ stream: 'chat/1', from: 1, allowTruncated: true }));
    spared.push(...open({ stream: 'chat/1', since: new Date(0) }));
    t.deepEqual(await settle([...ended, ...spared], 'a'), ['a']);
    await log.trim({ stream: 'chat/1' });
    t.deepEqual(await settle(ended, 'b'), ['a forgotten']);
    const renewed = open({ stream: 'chat/1', after: 0 });
    for (const stream of ['chat/1', ...others]) await say(stream, 'b');
    t.deepEqual(await settle(spared, 'b'), ['a b']);
    t.deepEqual(await settle(renewed, 'b'), ['b']);
  },
);

test.serial('a tail that is first read after a deletion fails, whatever its start', async t => {
  const { logs, log, say } = await start(t);
  const tails: AsyncIterator<unknown>[] = [];
  const open = async (stream: string, ...starts: object[]): Promise<void> => {
    for (const options of [{ stream, after: 0 }, ...starts])
      for (const each of logs) {
        const tail = each.tail(options);
        await tail.ready;
        tails.push(tail);
      }
  };
  for (const stream of ['ended', 'renewed']) {
    await open(stream, { stream }, { prefix: stream });
    const from = await say(stream, 'a');
    await open(stream, { stream, from }, { prefix: stream, from }, { stream, since: new Date(0) });
    await log.trim({ stream });
  }
  const later = logs.map(each => each.tail({ stream: 'renewed', after: 0 }));
  await Promise.all(later.map(tail => tail.ready));
  await say('other', 'x');
  await log.trim({ stream: 'other' });
  await say('renewed', 'b');
  for (const tail of tails) await t.throwsAsync(tail.next(), { code: 'forgotten' });
  for (const tail of later) t.like(await tail.next(), { value: { data: { text: 'b' } } });
});

/** Connects like an EventSource, and returns the ID that it would have after an entry or the start. */
async function readEventId(url: string, lastId?: string, text = ''): Promise<string> {
  const headers = { Accept: 'text/event-stream', ...(lastId && { 'Last-Event-ID': lastId }) };
  const response = await fetch(url, { headers });
  if (!response.ok) return Object(await response.json()).code;
  let events = '';
  for await (const chunk of response.body?.pipeThrough(new TextDecoderStream()) ?? []) {
    events += chunk;
    const id = /id:(.*)\nevent:position\n.*\n\n$/.exec(events)?.[1];
    if (id !== undefined && events.includes(text)) return id;
  }
  return events;
}

test.serial('an EventSource resumes only in the stream that it began with', async t => {
  const { cluster, log, say } = await start(t);
  const toUrl = (query: string) => `${cluster.url}/v1/entries/tail?${query}`;
  for (const position of ['after=0', 'from=1']) {
    const stream = position.slice(0, 4);
    const url = toUrl(`stream=${stream}&${position}`);
    const beforeEntry = await readEventId(url);
    await say('other', 'x');
    await log.trim({ stream: 'other' });
    await say(stream, 'old');
    const afterEntry = await readEventId(url, beforeEntry, 'old');
    t.is(await readEventId(url, afterEntry), afterEntry);
    await log.trim({ stream });
    for (const isRenewed of [false, true]) {
      if (isRenewed) await say(stream, 'new');
      for (const id of [beforeEntry, afterEntry]) t.is(await readEventId(url, id), 'forgotten');
    }
    // A tail without a position lacks no entry.
    t.regex(await readEventId(toUrl(`stream=${stream}`), afterEntry, 'new'), /^\d+@[\w-]+$/);
  }
  t.is(await readEventId(toUrl('stream=from&after=0&beganAfter=0')), 'forgotten');
  t.is((await fetch(toUrl('prefix=from&from=1&beganAfter=0'))).status, 400);
});

for (const [kind, idleCount] of Object.entries({ 'its own': 0, 'a shared': 70 }))
  test.serial(`a tail on ${kind} stream gets no removed entry from a replay buffer`, async t => {
    const { logs, log, say } = await start(t);
    const open = (start: object) => logs.map(each => follow(each, start));
    const idle = Array.from({ length: idleCount }, (_, at) => `idle/${at}`);
    for (const stream of idle) await say(stream, 'i');
    await settle(
      idle.flatMap(stream => open({ stream, from: 1 })),
      'i',
    );
    const from = await say('chat/1', 'a');
    const options = { prefix: 'chat/', allowTruncated: true };
    const live = open({ ...options, from });
    await settle(live, 'a');
    await say('chat/1', 'b');
    await say('chat/2', 'c');
    const before = await say('chat/1', 'd');
    t.deepEqual(await settle(live, 'd'), ['a b c d']);
    await log.trim({ stream: 'chat/1', before });
    t.deepEqual(await settle(open({ ...options, from: from + 1 }), 'd'), ['c d']);
    await log.trim({ stream: 'chat/2' });
    const late = open({ ...options, from: from + 1 });
    await settle(late, 'd');
    await say('chat/1', 'e');
    t.deepEqual(await settle([...live, ...late], 'e'), ['a b c d e', 'd e']);
  });
