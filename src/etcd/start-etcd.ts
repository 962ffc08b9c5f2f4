/* This module serves etcd's v3 API and imports data from etcd. `startEtcd` opens its port. */

import { hostname } from 'node:os';
import { setTimeout as wait } from 'node:timers/promises';
import { type Endpoint, formatAddress, isWildcard } from '../common/addresses.ts';
import type { EventLevel } from '../common/events/messages.ts';
import type { LoadedConfiguration } from '../config/load-configuration.ts';
import { extractHostNames } from '../gateway/http/guards/host-check.ts';
import { describeOpenRollout } from '../security/listen-check.ts';
import { getServerContext } from '../server/core/server-context.ts';
import { createLocalServer } from '../server/rpc/local-server.ts';
import type { RunningServer } from '../server/run-server.ts';
import { warnAboutShortHistory } from './core/history-warning.ts';
import { LeaderLink } from './core/leader-link.ts';
import { EtcdMember } from './core/member.ts';
import { EtcdListener } from './port/listener.ts';
import { EtcdApi } from './services/api.ts';

export type EtcdOptions = Endpoint & {
  readonly configuration: LoadedConfiguration;
  /** Names to accept in the Host header of the JSON routes, besides the configured ones. */
  readonly allowedHosts?: readonly string[] | undefined;
};

export type RunningEtcd = {
  readonly port: number;
  /** Stops listening and gives calls in flight 2 s to finish. Call it before the server stops. */
  stop(): Promise<void>;
};

const drainTimeoutMs = 2000;
const drainPollMs = 10;
/** Minimum interval between warnings about refused connections, which anyone can cause. */
const warningIntervalMs = 10_000;

/** Serves etcd's v3 API from a running server. Throws a StartupError if it cannot listen. */
export async function startEtcd(server: RunningServer, options: EtcdOptions): Promise<RunningEtcd> {
  const { configuration, host, allowedHosts = [] } = options;
  const context = getServerContext(server);
  const warn = (message: string): void => server.say('warn', message);
  const advertisedHost =
    [host, configuration.nodes[context.nodeId]?.host ?? host].find(name => !isWildcard(name)) ??
    hostname();
  const member = new EtcdMember(context, new LeaderLink(configuration, createLocalServer(context)));
  const api = new EtcdApi(member);
  const listener = new EtcdListener(api, {
    connectionsMax: configuration.limits.httpConnectionsMax,
    allowedHosts: extractHostNames([
      advertisedHost,
      ...configuration.allowedHosts,
      ...allowedHosts,
    ]),
    warn,
    refused: createRefusalLog(server.say),
  });
  context.conditions.addSource(() =>
    api.listConditions(listener.connections, listener.streams.usage),
  );
  const unsubscribers = [
    warnAboutShortHistory(context, warn),
    context.credentials.onChange(() => member.leader.reloadCredentials()),
  ];
  const stop = async (): Promise<void> => {
    for (const unsubscribe of unsubscribers) unsubscribe();
    listener.drain();
    api.close();
    const deadlineMs = performance.now() + drainTimeoutMs;
    // Wait at least once, so that the last responses are written.
    do await wait(drainPollMs);
    while (!api.isIdle && performance.now() < deadlineMs);
    member.close();
    await wait(drainPollMs);
    listener.destroy();
  };
  const port = await listener.listen(options).catch(async error => {
    await stop();
    throw error;
  });
  void member.publish(formatAddress({ host: advertisedHost, port }));
  server.say('info', `serves the etcd API on ${formatAddress({ host, port })}`);
  const warning = describeOpenRollout(context.credentials.current.mode, { host, port });
  if (warning !== undefined) warn(warning);
  return { port, stop };
}

function createRefusalLog(log: (level: EventLevel, text: string) => void) {
  let nextWarningAtMs = 0;
  return (address: string, reason: string): void => {
    if (performance.now() < nextWarningAtMs) return;
    nextWarningAtMs = performance.now() + warningIntervalMs;
    log('warn', `rejected an etcd connection from ${address}: ${reason}`);
  };
}
