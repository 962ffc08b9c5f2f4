import test from 'ava';
import { routes } from '../../../src/gateway/app.ts';
import { routeTable } from './route-table.ts';

test('the table of expected access rights covers every HTTP route', t => {
  t.deepEqual(
    routeTable.map(([, request]) => request.replace(/\?.*/, '')).sort(),
    routes.map(({ method, path }) => `${method.toUpperCase()} ${path}`).sort(),
  );
});

test('only the health probe routes are accessible without authentication', t => {
  const paths = routes.filter(({ permission }) => permission === 'public').map(({ path }) => path);
  t.deepEqual(paths, ['/livez', '/readyz']);
});
