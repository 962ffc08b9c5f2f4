import { once } from 'node:events';
import { get } from 'node:http';
import test from 'ava';
import { lookup } from '../../../src/common/dns/lookup.ts';
import { createNoResultError } from '../../../src/common/dns/lookup-process.ts';
import { type Addresses, NameResolver } from '../../../src/common/dns/name-resolver.ts';
import { readSources } from '../../architecture/sources.ts';
import { freePorts } from '../../fixtures/free-ports.ts';
import { until } from '../../fixtures/until.ts';

const toAddresses = (address: string): Addresses => [{ address, family: 4 }];
const [first, second] = [toAddresses('127.0.0.1'), toAddresses('127.0.0.2')];

/** Lookups of the names in `answers` end at once. The others wait for `finish`. */
function createResolver({ hasProcesses = true } = {}) {
  const answers = new Map([['quick', first]]);
  const calls: string[] = [];
  const waiting: ((result: Promise<Addresses>) => void)[] = [];
  const lookUp = (place: string, name: string): Promise<Addresses> => {
    calls.push(`${place} ${name}`);
    const answer = answers.get(name);
    return new Promise(resolve => (answer ? resolve(answer) : waiting.push(resolve)));
  };
  const resolver = new NameResolver({
    inThread: name => lookUp('thread', name),
    inProcess: async name => (hasProcesses ? await lookUp('process', name) : undefined),
  });
  const finish = (result: Promise<Addresses>): void => {
    for (const resolve of waiting.splice(0)) resolve(result);
  };
  return { resolver, answers, calls, finish };
}

test('slow names use one thread and one process each, and delay no other name', async t => {
  const { resolver, calls } = createResolver();
  for (let index = 0; index < 300; index += 1) void resolver.resolve(`slow${index % 2}`);
  t.deepEqual(await resolver.resolve('quick'), first);
  t.deepEqual(calls, ['thread slow0', 'process slow0', 'process slow1', 'process quick']);
});

test('a name whose lookup is quick gets its new address at once, without a process', async t => {
  const { resolver, answers, calls } = createResolver();
  await resolver.resolve('quick');
  answers.set('quick', second);
  t.deepEqual(await resolver.resolve('quick'), second);
  t.deepEqual(calls, ['thread quick', 'thread quick']);
});

test('the previous result stands in for a slow lookup until that has ended', async t => {
  const { resolver, answers, calls, finish } = createResolver();
  await resolver.resolve('quick');
  answers.clear();
  t.deepEqual(await resolver.resolve('quick'), first);
  finish(Promise.resolve(second));
  await until('the new address', async () => (await resolver.resolve('quick')) === second);
  t.is(calls.filter(call => call.startsWith('thread')).length, 2);
});

test('a failure of getent does not claim that the name is unknown', async t => {
  const { resolver, calls, finish } = createResolver();
  resolver.isolateNewNames();
  const result = resolver.resolve('dead');
  await until('the lookup', () => calls.length === 1);
  finish(Promise.reject(createNoResultError('dead')));
  await t.throwsAsync(result, { code: 'ENOTFOUND', message: /name server failed/ });
  t.notRegex(resolver.describeFailure('dead') ?? '', /ENOTFOUND/);
});

test('a slowly failing name is reported, and recovers', async t => {
  const { resolver, calls, finish } = createResolver();
  const result = resolver.resolve('dead');
  await until('a slow lookup', () => calls.length === 2 && resolver.describeFailure('dead'));
  finish(Promise.reject(Object.assign(new Error('failed'), { code: 'EAI_AGAIN' })));
  await t.throwsAsync(result, { code: 'EAI_AGAIN', message: /lookup of dead/ });
  await t.throwsAsync(resolver.resolve('dead'), { code: 'EAI_AGAIN' });
  t.regex(resolver.describeFailure('dead') ?? '', /EAI_AGAIN/);
  finish(Promise.resolve(first));
  await until('the recovery', () => resolver.describeFailure('dead') === undefined);
  t.deepEqual(await resolver.resolve('dead'), first);
});

test('without processes, each name still has only one lookup in flight', async t => {
  const { resolver, calls } = createResolver({ hasProcesses: false });
  for (let index = 0; index < 300; index += 1) void resolver.resolve('slow');
  t.deepEqual(await resolver.resolve('quick'), first);
  t.deepEqual(calls, ['thread slow', 'thread quick']);
});

test('lookup gives a socket the address of its family', async t => {
  const [port] = await freePorts(1);
  const [error] = await once(get({ host: 'localhost', port, family: 4, lookup }), 'error');
  t.like(error, { code: 'ECONNREFUSED', address: '127.0.0.1' });
});

test('every socket and gRPC channel to a member uses the shared resolver', t => {
  const dialPattern =
    /\bconnect\b[^;]*from 'node:(net|tls)'|\brequest\b[^;]*from 'node:https'|new \w+ToServer\(/;
  const others = readSources('src')
    .filter(({ text }) => dialPattern.test(text) && !/dns\/lookup|channel-target/.test(text))
    .map(({ path }) => path);
  t.deepEqual(others, ['src/common/platform/unix-socket.ts']);
});
