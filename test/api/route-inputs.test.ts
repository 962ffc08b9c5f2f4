import test from 'ava';
import { z } from 'zod';
import type { RouteGroup } from '../../src/api/routes/definition.ts';
import * as groups from '../../src/api/routes/groups.ts';
import { counterMax } from '../../src/common/types.ts';
import { leaseBaseMax } from '../../src/machines/etcd/lease-base.ts';

/* Checks each input of each route, so that a new one cannot lack a rule that the others have. */

type Input = {
  /** The route, the `op` of a transaction's operation, if any, and the field. */
  readonly place: string;
  readonly name: string;
  readonly accepts: (value: unknown) => boolean;
};

function* listInputs(schema: unknown, place: string): Generator<Input> {
  if (schema instanceof z.ZodObject) {
    const { op } = schema.shape;
    const owner = op instanceof z.ZodLiteral ? `${place} ${op.value}` : place;
    for (const [name, field] of Object.entries(schema.shape)) {
      const accepts = (value: unknown) => z.safeParse(field, value).success;
      yield { place: `${owner} ${name}`, name, accepts };
      yield* listInputs(field, `${owner} ${name}`);
    }
  } else if (schema instanceof z.ZodType) {
    const { innerType, element, valueType, in: input, out, options = [] } = Object(schema.def);
    for (const inner of [innerType, element, valueType, input, out, ...options])
      yield* listInputs(inner, place);
  }
}

const inputs = Object.values<RouteGroup>(groups)
  .flatMap(({ routes }) => Object.entries(routes))
  .flatMap(([key, { params, query, headers, body }]) =>
    [params, query, headers, body?.schema].flatMap(schema => [...listInputs(schema, key)]),
  );
const listPlaces = (some: readonly Input[]): string[] => [
  ...new Set(some.map(({ place }) => place)),
];

test('every prefix of streams refuses a pattern, except to remove a stored rule', t => {
  const notOfStreams = /\/v1\/(kv|watch|queues) | (compare|delete|range) prefix$/;
  const prefixes = inputs.filter(
    ({ name, place }) => /prefix/i.test(name) && !notOfStreams.test(place),
  );
  t.true(listPlaces(prefixes).includes('POST /v1/txn else open_consumer prefix'));
  for (const pattern of ['usage/*', 'usage*', '*', 'usage/*/bytes', 'usage/**/'])
    t.deepEqual(listPlaces(prefixes.filter(({ accepts }) => accepts(pattern))), [
      'DELETE /v1/retention prefix',
    ]);
  t.deepEqual(listPlaces(prefixes.filter(({ accepts }) => !accepts('sums/2*3'))), []);
});

test('a listing of streams can continue at a name that looks like a pattern', t => {
  t.true(inputs.find(({ place }) => place === 'GET /v1/streams start')?.accepts('routes/*'));
});

/** The integers that the caller chooses. Any other may be one that the cluster has issued. */
const quantities = new RegExp(
  `Ms$|^(${[
    'limit|tail|max|ms|ttl|wait|runAt|maxBytes|priority|maxAttempts|attempt|index',
    'done|dead|cancelled|expired|replicas|level|levels|recent|same',
  ].join('|')})$`,
);

test('every input takes the largest numbers that a restored cluster issues', t => {
  const takes = ({ accepts }: Input, number: number) => accepts(number) || accepts(`${number}`);
  const numbers = inputs.filter(
    input => takes(input, 7) && !input.accepts('x') && !quantities.test(input.name),
  );
  t.true(listPlaces(numbers).includes('PUT /v1/kv/{key} If-Match'));
  t.true(listPlaces(numbers).includes('GET /v1/entries/tail Last-Event-ID'));
  const getLargest = ({ place }: Input) =>
    /lease/i.test(place) ? leaseBaseMax + 4e15 : counterMax;
  t.deepEqual(listPlaces(numbers.filter(input => !takes(input, getLargest(input)))), []);
});
