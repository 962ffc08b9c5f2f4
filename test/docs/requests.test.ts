import test from 'ava';
import { routes } from '../../src/gateway/app.ts';
import { createFaultRoutes } from '../../src/gateway/console/fault-routes.ts';
import { createPageRoutes } from '../../src/gateway/console/page-routes.ts';
import { formatRoutePath } from '../../src/gateway/http/route.ts';
import { readSources } from '../architecture/sources.ts';
import { pages, readPage } from './pages.ts';

const reference = readPage('docs/reference/http-api.md');

type Mention = { readonly request: string; readonly parameters: readonly string[] };
const methods = 'GET|HEAD|POST|PUT|PATCH|DELETE';
/** Matches one or more methods and their path, such as `GET`, `PUT /v1/kv/{key}?ttl=30`. */
const requestPattern = new RegExp(
  `\\b((?:${methods})\\b\`?(?:, \`?(?:${methods})\\b\`?)*) \`?(/[\\w/{}%.:-]*)(?:\\?([^\\s\`'"]*))?`,
  'g',
);

const findMentions = (text: string): Mention[] =>
  [...text.replaceAll(/\$\{[^}]*\}/g, '{any}').matchAll(requestPattern)].flatMap(
    ([, methodList = '', path = '', query = '']) =>
      [...methodList.matchAll(new RegExp(methods, 'g'))].map(([method]) => ({
        request: `${method} ${path.replace(/[.:]$/, '')}`,
        parameters: query.split('&').flatMap(part => part.split('=', 1)),
      })),
  );

/** Unlike other path parameters, a key may contain slashes. */
const toPathPattern = (path: string): RegExp =>
  new RegExp(`^${path.replace('{key}', '.+').replaceAll(/\{\w+\}/g, '[^/]+')}$`);

function findRoutes({ request }: Mention): readonly (typeof routes)[number][] {
  const [method = '', path = ''] = request.split(' ');
  const routeMethod = method === 'HEAD' ? 'get' : method.toLowerCase();
  // The source may interpolate a fixed part of a path, such as the name of an action.
  const [start, end] = path.split(/\{any\}$/);
  const matches = (defined: string): boolean =>
    toPathPattern(defined).test(path) || (end === '' && defined.replace(/[^/]+$/, '') === start);
  return [
    ...routes,
    ...createFaultRoutes({} as never),
    ...createPageRoutes({ hasFaults: true }),
  ].filter(route => route.method === routeMethod && matches(formatRoutePath(route.path)));
}

test('the HTTP reference lists every route', t => {
  const documented = new Set(findMentions(reference).map(({ request }) => request));
  const missing = routes
    .map(({ method, path }) => `${method.toUpperCase()} ${formatRoutePath(path)}`)
    .filter(request => !documented.has(request));
  t.deepEqual(missing, []);
});

test('the HTTP reference lists every query parameter and request header', t => {
  for (const { path, query, headers } of routes) {
    for (const name of [...Object.keys(query.shape), ...Object.keys(headers.shape)]) {
      t.regex(reference, new RegExp(`\\b${name}\\b`), `${name} of ${path}`);
    }
  }
});

test('every HTTP route and query parameter mentioned in the documentation or source is defined by the gateway', t => {
  let count = 0;
  for (const { path, text } of [...pages, ...readSources('src')]) {
    for (const mention of findMentions(text)) {
      const found = findRoutes(mention);
      t.true(found.length > 0, `${path}: there is no ${mention.request}`);
      const known = new Set(found.flatMap(({ query }) => Object.keys(query.shape)));
      const unknown = mention.parameters.filter(name => name !== '' && !known.has(name));
      t.deepEqual(unknown, [], `${path}: ${mention.request}`);
      count += 1;
    }
  }
  t.true(count > 2 * routes.length, `only ${count} mentions were found`);
});
