import { join } from 'node:path';
import type { HostContext } from '../../host/core/host-context.ts';
import type { Diagnostics } from '../../transport/generated/gossipraft/Diagnostics.ts';
import type { ServerOptions } from '../core/server-options.ts';
import { DiskProbe } from './disk-probe.ts';
import { checkLinks } from './link-probe.ts';
import { createSettingsProbe } from './settings-probe.ts';

const probeTimeoutMs = 1200;
/** Callers share a result for this long, which bounds the load that monitoring can cause. */
const cacheMs = 2000;

/**
 * Returns a function that probes this server's disk, peer links and configuration file, or with the
 * scope `settings` only the file.
 */
export function createServerProbe(
  { dataRoot, nodeId, configuration }: ServerOptions,
  host: HostContext['host'],
): (scope?: 'settings') => Promise<Diagnostics> {
  const diskProbe = new DiskProbe(join(dataRoot, nodeId));
  const probeSettings = createSettingsProbe(configuration);
  const probe = async (): Promise<Diagnostics> => {
    const [disk, links] = await Promise.all([
      diskProbe.measure(probeTimeoutMs),
      checkLinks(host, probeTimeoutMs),
    ]);
    return { disk, ...links, settings: probeSettings() };
  };
  let cached: { readonly result: Promise<Diagnostics>; readonly atMs: number } | undefined;
  return async scope => {
    if (scope === 'settings') return { settings: probeSettings() };
    const receivedAtWallMs = Date.now();
    const startedAtMs = performance.now();
    if (cached === undefined || startedAtMs - cached.atMs > cacheMs) {
      cached = { result: probe(), atMs: startedAtMs };
    }
    const result = await cached.result;
    return { ...result, receivedAtWallMs, tookMs: performance.now() - startedAtMs };
  };
}
