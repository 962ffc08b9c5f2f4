import type Router from '@koa/router';
import type { Context } from 'koa';
import { RequestProblem } from '../../api/core/problem.ts';
import { didYouMean } from '../../common/errors/did-you-mean.ts';
import { formatRoutePath } from './route.ts';

type RouterLayers = Router['stack'];

/** Rejects an unmatched request: 404 for an unknown path, or 405 for an unsupported method. */
export function rejectUnmatched(ctx: Context, layers: RouterLayers): never {
  const matchingLayers = layers.filter(layer => layer.match(ctx.path));
  if (matchingLayers.length === 0) {
    const paths = layers.map(({ path }) => formatRoutePath(String(path)));
    const detail = `no endpoint matches ${ctx.path}${didYouMean(ctx.path, paths)}`;
    throw new RequestProblem('notFound', detail, `Endpoints: ${listEndpoints(layers)}.`);
  }
  const methods = listMethods(matchingLayers);
  ctx.set('Allow', methods);
  throw new RequestProblem(
    'methodNotAllowed',
    `${ctx.path} does not support ${ctx.method}`,
    `Use ${methods}.`,
  );
}

const listMethods = (layers: RouterLayers): string =>
  [...new Set(layers.flatMap(({ methods }) => methods))].join(', ');

/** Lists the endpoints by path, omitting HEAD: `GET, PUT, DELETE /v1/kv/{key}; …`. */
function listEndpoints(layers: RouterLayers): string {
  const paths = new Set(layers.map(({ path }) => path));
  return [...paths]
    .map(path => {
      const methods = listMethods(layers.filter(layer => layer.path === path));
      return `${methods.replace('HEAD, ', '')} ${formatRoutePath(String(path))}`;
    })
    .join('; ');
}
