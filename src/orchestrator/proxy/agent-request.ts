import type { RequestOptions } from 'node:http';
import { connect } from 'node:net';
import { connect as connectTls } from 'node:tls';
import { parseAddress } from '../../common/addresses.ts';
import { lookup, refWhileConnecting } from '../../common/dns/lookup.ts';
import type { AgentEndpoint } from '../../machines/services/node.ts';
import {
  type ClientTlsOptions,
  clientTlsOptions,
  shouldDialTls,
} from '../../security/client-tls.ts';
import { type Credentials, getDialMaterial, type TlsMaterial } from '../../security/credentials.ts';

/** The endpoint of an agent, and the server whose certificate it must present. */
export type RemoteAgent = AgentEndpoint & { readonly node: string };

/** Creating a TLS context is too slow to repeat for every proxied connection. */
const tlsOptionsCache = new WeakMap<TlsMaterial, Map<string, ClientTlsOptions>>();

/** Options for `http.request` to an agent. A user's token is sent only over TLS. */
export function buildAgentRequestOptions(
  agent: RemoteAgent,
  credentials: Credentials | undefined,
  {
    userToken,
    allowHalfOpen = false,
  }: { readonly userToken?: string | undefined; readonly allowHalfOpen?: boolean },
): RequestOptions {
  const mode = credentials?.mode ?? 'off';
  const tls = credentials && getDialMaterial(credentials);
  const usesTls = tls !== undefined && shouldDialTls(mode, userToken !== undefined);
  const token = usesTls ? (userToken ?? agent.token) : agent.token;
  const endpoint = parseAddress(agent.address);
  const socketOptions = { ...endpoint, allowHalfOpen, lookup };
  return {
    ...endpoint,
    headers: { authorization: `Bearer ${token}` },
    createConnection: () =>
      refWhileConnecting(
        usesTls
          ? connectTls({ ...socketOptions, ...getTlsOptions(tls, agent.node) }).setNoDelay()
          : connect(socketOptions),
      ),
  };
}

function getTlsOptions(tls: TlsMaterial, name: string): ClientTlsOptions {
  const optionsByServer = tlsOptionsCache.get(tls) ?? new Map<string, ClientTlsOptions>();
  const options = optionsByServer.get(name) ?? clientTlsOptions(tls, { kind: 'server', name });
  tlsOptionsCache.set(tls, optionsByServer.set(name, options));
  return options;
}
