import type { Context } from 'koa';
import type { GatewayState } from './request-state.ts';

/** A request and its answer, as routes see them: at each door they are the same. */
export type Exchange = Pick<
  Context,
  | 'method'
  | 'path'
  | 'querystring'
  | 'url'
  | 'req'
  | 'res'
  | 'ip'
  | 'get'
  | 'set'
  | 'status'
  | 'type'
  | 'length'
  | 'body'
  | 'flushHeaders'
  | 'respond'
> & {
  state: GatewayState;
  /** What stands in the path where the route has names, as it was sent. */
  captures?: readonly string[];
};
