import type { IncomingMessage, ServerResponse } from 'node:http';
import { TLSSocket } from 'node:tls';
import type { Context } from 'koa';
import type { GatewayState } from './request-state.ts';

/**
 * The subset of Koa's context that routes use. The fast path implements it too. Koa's own types
 * also allow for HTTP/2, which the gateway does not serve.
 */
export type Exchange = Pick<
  Context,
  | 'method'
  | 'path'
  | 'querystring'
  | 'url'
  | 'ip'
  | 'status'
  | 'type'
  | 'body'
  | 'flushHeaders'
  | 'respond'
> & {
  readonly req: IncomingMessage;
  readonly res: ServerResponse;
  length: number;
  get(name: string): string;
  set(name: string, value: string | string[]): void;
  set(headers: Readonly<Record<string, string | string[]>>): void;
  state: GatewayState;
  /** Path parameter values, still percent-encoded. */
  captures?: readonly string[];
};

export const isHttps = ({ req }: Exchange): boolean => req.socket instanceof TLSSocket;
