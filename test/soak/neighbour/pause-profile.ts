import type { Profiler } from 'node:inspector';

/** A period on the monotonic clock that all processes share, in microseconds. */
export type Period = { readonly fromUs: number; readonly untilUs: number };

export const nowUs = (): number => Number(process.hrtime.bigint() / 1000n);

const causesMax = 5;
const callersMax = 3;

/** Names the functions in which a process spent most of a period, each with its nearest callers. */
export function listCauses(profile: Profiler.Profile, { fromUs, untilUs }: Period): string[] {
  const { nodes, samples = [], timeDeltas = [] } = profile;
  const frames = new Map(nodes.map(({ id, callFrame }) => [id, callFrame]));
  const parents = new Map(nodes.flatMap(({ id, children = [] }) => children.map(to => [to, id])));
  const describe = (leaf: number): string => {
    const names: string[] = [];
    for (let id = leaf; parents.has(id) && names.length <= callersMax; id = parents.get(id) ?? 0) {
      const { functionName, url = '' } = frames.get(id) ?? {};
      if (id !== leaf && !url.startsWith('file:')) continue;
      names.push(`${functionName || 'anonymous'} ${url.slice(url.lastIndexOf('/') + 1)}`.trim());
    }
    return names.join(' < ');
  };
  const counts = new Map<string, number>();
  let total = 0;
  let atUs = profile.startTime;
  for (const [index, id] of samples.entries()) {
    atUs += timeDeltas[index] ?? 0;
    if (atUs < fromUs || atUs > untilUs) continue;
    const cause = describe(id);
    counts.set(cause, (counts.get(cause) ?? 0) + 1);
    total += 1;
  }
  return [...counts]
    .sort(([, a], [, b]) => b - a)
    .slice(0, causesMax)
    .map(([cause, count]) => `${Math.round((100 * count) / total)}% ${cause}`);
}
