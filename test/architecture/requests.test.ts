import { readdirSync, readFileSync } from 'node:fs';
import test from 'ava';
import { requestProblems } from '../../src/api/core/problem.ts';
import { clusterErrors } from '../../src/common/errors/cluster-error.ts';
import { routes } from '../../src/gateway/app.ts';
import { writtenPath } from '../../src/gateway/http/route.ts';

/* What the pages and the hints say of HTTP is what the client server has, and all of it. */

const read = (path: string): string => readFileSync(path, 'utf8');
const reference = read('docs/http.md');

type Named = { readonly request: string; readonly parameters: readonly string[] };
const methods = 'GET|HEAD|POST|PUT|PATCH|DELETE';
/** `GET`, `PUT /v1/kv/{key}?ttl=30` are two. */
const requestText = new RegExp(
  `\\b((?:${methods})\\b\`?(?:, \`?(?:${methods})\\b\`?)*) \`?(/[\\w/{}%.:-]*)(?:\\?([^\\s\`'"]*))?`,
  'g',
);

const requestsIn = (text: string): Named[] =>
  [...text.replaceAll(/\$\{[^}]*\}/g, 'x').matchAll(requestText)].flatMap(
    ([, named = '', path = '', query = '']) =>
      [...named.matchAll(new RegExp(methods, 'g'))].map(([method]) => ({
        request: `${method} ${path.replace(/[.:]$/, '')}`,
        parameters: query.split('&').flatMap(part => part.split('=', 1)),
      })),
  );

/** Slashes of a key are its own. */
const patternOf = (path: string): RegExp =>
  new RegExp(`^${path.replace('{key}', '.+').replaceAll(/\{\w+\}/g, '[^/]+')}$`);

function routesOf({ request }: Named): readonly (typeof routes)[number][] {
  const [method = '', path = ''] = request.split(' ');
  const asked = method === 'HEAD' ? 'get' : method.toLowerCase();
  return routes.filter(
    route => route.method === asked && patternOf(writtenPath(route.path)).test(path),
  );
}

test('docs/http.md names every request that the client server takes', t => {
  const named = new Set(requestsIn(reference).map(({ request }) => request));
  const missing = routes
    .map(({ method, path }) => `${method.toUpperCase()} ${writtenPath(path)}`)
    .filter(request => !named.has(request));
  t.deepEqual(missing, []);
});

test('docs/http.md names every parameter and every header of them', t => {
  for (const { path, query, headers } of routes) {
    for (const name of [...Object.keys(query.shape), ...Object.keys(headers.shape)]) {
      t.regex(reference, new RegExp(`\\b${name}\\b`), `${name} of ${path}`);
    }
  }
});

test('every request that a page or a hint names is there, with its parameters', t => {
  const pages = ['README.md', ...readdirSync('docs').map(name => `docs/${name}`)];
  const sources = readdirSync('src', { recursive: true }).map(name => `src/${String(name)}`);
  const texts = [
    ...pages.filter(path => path.endsWith('.md')),
    ...sources.filter(path => path.endsWith('.ts') && !path.includes('generated')),
  ];
  let count = 0;
  for (const path of texts) {
    for (const named of requestsIn(read(path))) {
      const found = routesOf(named);
      t.true(found.length > 0, `${path}: there is no ${named.request}`);
      const known = new Set(found.flatMap(({ query }) => Object.keys(query.shape)));
      const unknown = named.parameters.filter(name => name !== '' && !known.has(name));
      t.deepEqual(unknown, [], `${path}: ${named.request}`);
      count += 1;
    }
  }
  t.true(count > 2 * routes.length, `${count} were found`);
});

test('docs/operating.md lists every code of an error beside its status', t => {
  const rows = read('docs/operating.md').split('\n');
  for (const [code, { status }] of Object.entries({ ...requestProblems, ...clusterErrors })) {
    const row = rows.find(line => /^\| \d{3}/.test(line) && line.includes(`\`${code}\``));
    t.truthy(row, `${code} is in no row`);
    t.regex(row?.split('|')[1] ?? '', new RegExp(`\\b${status}\\b`), code);
  }
});
