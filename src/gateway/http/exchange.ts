import { TLSSocket } from 'node:tls';
import type { Context } from 'koa';
import type { GatewayState } from './request-state.ts';

/** The subset of Koa's context that routes use. The fast path implements it too. */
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
  /** Path parameter values, still percent-encoded. */
  captures?: readonly string[];
};

export const isHttps = ({ req }: Exchange): boolean => req.socket instanceof TLSSocket;
