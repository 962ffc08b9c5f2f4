import { type ServicesState, servicesSlot } from '../../machines/services/state.ts';
import type { ServerContext } from '../core/server-context.ts';

const sampleIntervalMs = 1000;
/** A process that is late while it uses less of a core than this is starved, and not busy. */
const littleCpuShare = 0.15;

type FitnessContext = Pick<ServerContext, 'host' | 'applyLoop' | 'nodeId'>;

/**
 * Tells the consensus core about this server's CPU use, and whether it is cordoned or drained. The
 * returned function ends that, and keeps leaders from handing over to a server that is stopping.
 */
export function monitorFitness({ host, applyLoop, nodeId }: FitnessContext): () => void {
  let previous = sampleCpu();
  const timer = setInterval(() => {
    const current = sampleCpu();
    const cpuShare = (current.usedMs - previous.usedMs) / (current.atMs - previous.atMs);
    previous = current;
    const { nodes } = applyLoop.state.states[servicesSlot.name] as ServicesState;
    const isDrained = nodes.get(nodeId)?.isCordoned === true;
    const change = { isDrained, usesLittleCpu: cpuShare < littleCpuShare };
    host.dispatch({ type: 'fitness', change });
  }, sampleIntervalMs).unref();
  return () => {
    clearInterval(timer);
    host.dispatch({ type: 'fitness', change: { isDrained: true } });
  };
}

function sampleCpu(): { readonly usedMs: number; readonly atMs: number } {
  const { user, system } = process.cpuUsage();
  return { usedMs: (user + system) / 1000, atMs: performance.now() };
}
