import { isDeepStrictEqual } from 'node:util';
import test from 'ava';
import type { ClusterClient } from '../../../src/client/cluster-client.ts';
import { type Codec, decode, encode } from '../../../src/common/codec/codec.ts';
import type { HasLayout } from '../../../src/common/codec/layout.ts';
import {
  copyQueryResult,
  queryCodec,
  queryNames,
  queryResultCodec,
} from '../../../src/machines/runtime/query.ts';
import type { QueryName } from '../../../src/machines/runtime/registry.ts';
import { Random } from '../../../src/simulation/core/random.ts';
import { txn } from '../../fixtures/commands.ts';
import { TeardownScope } from '../../fixtures/teardown-scope.ts';
import { fill, fillOperation } from '../../requests/fill.ts';
import { createFacts, type Store, scenes } from '../../requests/scenes.ts';
import { loads } from '../../requests/table.ts';
import { seamCases } from './seam-cases.ts';
import { startSeam, timeoutMs } from './seam-fixture.ts';

for (const { title, run } of seamCases)
  test.serial(title, t => t.notThrowsAsync(async () => run()));

/** These need a custom state machine or agents. Their queries run on the empty state. */
const unbuiltScenes = ['table', 'services', 'accounts'];

const hideNumbers = (value: unknown): string =>
  JSON.stringify(value, (_, member) => (typeof member === 'number' ? 0 : member));

test.serial('every query has the same result through the seam as over the network', async t => {
  const scope = new TeardownScope();
  t.teardown(() => scope.end());
  const { local, remote } = await startSeam(scope);
  const read = async (client: ClusterClient, name: string, outline: unknown) => {
    const fields = fill(queryCodec(name), outline) as never;
    return (await client.query(name as QueryName, fields, { consistency: 'lease' }, timeoutMs))
      .answer;
  };
  const store: Store = {
    async run(...operations) {
      const { result } = await local.transact(txn(...operations.map(fillOperation)), { timeoutMs });
      if (result.type !== 'done') throw new Error(JSON.stringify(result));
      return result.answers;
    },
    query: (name, outline) => read(local, name, outline) as never,
  };
  const facts = createFacts(0.002);
  const queries = loads.filter(({ kind }) => kind === 'query');
  t.is(new Set(queries.map(({ name }) => name)).size, queryNames.length);
  const refused: string[] = [];
  for (const scene of new Set(queries.map(query => query.scene))) {
    if (!unbuiltScenes.includes(scene)) await scenes[scene](store, facts);
    for (const { name, input } of queries.filter(query => query.scene === scene)) {
      const outcomes: unknown[] = [];
      for (const client of [remote, local, remote])
        outcomes.push(await read(client, name, input(facts)).catch(String));
      const [before, copied, after] = outcomes;
      if (typeof copied === 'string') refused.push(`${name}: ${copied}`);
      // Some results have the current time, or the time that a lease has left.
      if (isDeepStrictEqual(before, after)) t.deepEqual(copied, before, name);
      else t.true([before, after].map(hideNumbers).includes(hideNumbers(copied)), name);
    }
  }
  t.true(refused.length < 15, refused.join('\n'));
});

/** Returns a value with the shape of the layout. A refinement may reject it. */
function sample({ layout }: HasLayout, random: Random): unknown {
  switch (layout?.type) {
    case 'integer':
      return Math.min(layout.max, Math.max(0, layout.min) + random.below(3));
    case 'float':
      return random.next();
    case 'string':
    case 'byteString':
      return 'x'.repeat(Math.max(1, layout.min));
    case 'bytes':
      return Buffer.from('x');
    case 'boolean':
      return random.chance(0.5);
    case 'enum':
      return layout.values[random.below(layout.values.length)];
    case 'optional':
      return random.chance(0.5) ? undefined : sample(layout.inner, random);
    case 'refined':
      return sample(layout.inner, random);
    case 'list':
      return random.chance(0.3) ? [] : [sample(layout.element, random)];
    case 'object': {
      const members = Object.entries(layout.fields).map(([name, field]) => [
        name,
        sample(field, random),
      ]);
      return { ...Object.fromEntries(members), undeclared: 1 };
    }
    case 'union': {
      const [name, { shape }] = [...layout.variants][random.below(layout.variants.size)] as [
        string,
        { shape: HasLayout },
      ];
      return { ...(sample(shape, random) as object), [layout.tag]: name };
    }
    default:
      return undefined;
  }
}

function recodeIfValid(codec: Codec<unknown>, value: unknown): unknown {
  try {
    return decode(codec, encode(codec, value));
  } catch {
    return undefined;
  }
}

test('the copy of a random result of every query equals its decoded encoding', t => {
  const random = new Random(1);
  for (const name of queryNames) {
    const codec = queryResultCodec(name);
    let validCount = 0;
    for (let round = 0; round < 100; round += 1) {
      const result = sample(codec, random);
      const expected = recodeIfValid(codec, result);
      if (expected === undefined) continue;
      validCount += 1;
      t.deepEqual(copyQueryResult(name as QueryName, result as never), expected, name);
    }
    t.true(validCount > 0, name);
  }
});
