import type Router from '@koa/router';
import type { Context } from 'koa';
import { RequestProblem } from '../../api/core/problem.ts';
import { suggestion } from '../../common/errors/did-you-mean.ts';
import { writtenPath } from './route.ts';

type Layers = Router['stack'];

/** Whatever no route has taken: an unknown path, or a known one with another method. */
export function refuseUnknownPath(ctx: Context, layers: Layers): never {
  const known = layers.filter(layer => layer.match(ctx.path));
  if (known.length === 0) {
    const paths = layers.map(({ path }) => writtenPath(String(path)));
    const detail = `there is nothing at ${ctx.path}${suggestion(ctx.path, paths)}`;
    throw new RequestProblem('notFound', detail, `There are ${requestsOf(layers)}.`);
  }
  const methods = methodsOf(known);
  ctx.set('Allow', methods);
  throw new RequestProblem(
    'methodNotAllowed',
    `${ctx.path} does not take ${ctx.method}`,
    `Use ${methods}.`,
  );
}

const methodsOf = (layers: Layers): string =>
  [...new Set(layers.flatMap(({ methods }) => methods))].join(', ');

/** All of them, each path once: `GET, PUT, DELETE /v1/kv/{key}; …`. HEAD goes without saying. */
function requestsOf(layers: Layers): string {
  const paths = new Set(layers.map(({ path }) => path));
  return [...paths]
    .map(path => {
      const methods = methodsOf(layers.filter(layer => layer.path === path));
      return `${methods.replace('HEAD, ', '')} ${writtenPath(String(path))}`;
    })
    .join('; ');
}
