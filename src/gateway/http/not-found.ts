import type Router from '@koa/router';
import type { Context } from 'koa';
import { RequestProblem } from '../../api/core/problem.ts';
import { suggestion } from '../../common/errors/did-you-mean.ts';
import { writtenPath } from './route.ts';

type Layers = Router['stack'];

/** Rejects an unmatched request: 404 for an unknown path, or 405 for an unsupported method. */
export function refuseUnknownPath(ctx: Context, layers: Layers): never {
  const known = layers.filter(layer => layer.match(ctx.path));
  if (known.length === 0) {
    const paths = layers.map(({ path }) => writtenPath(String(path)));
    const detail = `no endpoint matches ${ctx.path}${suggestion(ctx.path, paths)}`;
    throw new RequestProblem('notFound', detail, `Endpoints: ${requestsOf(layers)}.`);
  }
  const methods = methodsOf(known);
  ctx.set('Allow', methods);
  throw new RequestProblem(
    'methodNotAllowed',
    `${ctx.path} does not support ${ctx.method}`,
    `Use ${methods}.`,
  );
}

const methodsOf = (layers: Layers): string =>
  [...new Set(layers.flatMap(({ methods }) => methods))].join(', ');

/** Lists the endpoints by path, omitting HEAD: `GET, PUT, DELETE /v1/kv/{key}; …`. */
function requestsOf(layers: Layers): string {
  const paths = new Set(layers.map(({ path }) => path));
  return [...paths]
    .map(path => {
      const methods = methodsOf(layers.filter(layer => layer.path === path));
      return `${methods.replace('HEAD, ', '')} ${writtenPath(String(path))}`;
    })
    .join('; ');
}
