import type { ClusterHistory } from '../../api/use-cluster.ts';
import type { Health, Member } from '../../model/cluster-types.ts';
import { formatClock } from '../../model/format.ts';
import { listLeaderships } from '../../model/leaderships.ts';
import { type Sample, sampleGapMaxMs } from '../../model/samples.ts';
import { isCompact } from '../../model/topology.ts';
import { getWindowStartMs } from '../../ui/chart.tsx';
import { Time } from '../../ui/values.tsx';
import { healthStyles } from './health.tsx';

const listedTermsMax = 3;

type HealthPeriod = { readonly health: Health; readonly fromMs: number; toMs: number };

function listHealthPeriods(samples: readonly Sample[]): HealthPeriod[] {
  const periods: HealthPeriod[] = [];
  for (const { atMs, health } of samples) {
    const last = periods.at(-1);
    const isJoined = last !== undefined && atMs - last.toMs <= sampleGapMaxMs;
    if (isJoined && last.health === health) last.toMs = atMs;
    else periods.push({ health, fromMs: isJoined ? last.toMs : atMs, toMs: atMs });
  }
  return periods;
}

/** Draws each server's terms as leader over the same period as the charts. */
export function LeaderTimeline({ cluster, samples }: Omit<ClusterHistory, 'atMs'>) {
  const startMs = getWindowStartMs(samples);
  const endMs = samples.at(-1)?.atMs ?? Date.now();
  const toPercent = (atMs: number): number =>
    100 * Math.min(1, Math.max(0, (atMs - startMs) / (endMs - startMs)));
  const place = (fromMs: number, toMs: number) => ({
    right: `${100 - toPercent(toMs)}%`,
    width: `${toPercent(toMs) - toPercent(fromMs)}%`,
  });
  const terms = listLeaderships(cluster.leaders, samples);
  const hasLed = ({ id }: Member): boolean =>
    terms.some(({ leader, toMs }) => leader === id && toMs > startMs);
  const { members } = cluster;
  const lanes = isCompact(members.length) ? members.filter(hasLed) : members;
  return (
    <div class="timeline">
      <div class="lanes" role="img" aria-label="Timeline of leaders and health">
        {lanes.map(({ id }) => (
          <div key={id}>
            <span>{id}</span>
            <span class="lane">
              {terms
                .filter(({ leader, toMs }) => leader === id && toMs > startMs)
                .map(({ term, since, toMs }) => (
                  <span
                    key={term}
                    class="accent"
                    title={`Term ${term}`}
                    style={place(Date.parse(since), toMs)}
                  />
                ))}
            </span>
          </div>
        ))}
        <div>
          <span class="muted">Health</span>
          <span class="lane">
            {listHealthPeriods(samples).map(({ health, fromMs, toMs }) => (
              <span
                key={toMs}
                class={healthStyles[health].tone}
                title={healthStyles[health].label}
                style={place(fromMs, toMs)}
              />
            ))}
          </span>
        </div>
        <div>
          <span />
          <span class="axis muted">
            <span>{formatClock(startMs)}</span>
            <span>now</span>
          </span>
        </div>
      </div>
      <ol aria-label="Latest elections">
        {terms
          .slice(-listedTermsMax)
          .reverse()
          .map(({ term, leader, since, transfer }) => (
            <li key={term}>
              <span>
                <strong>{leader}</strong> won term {term}
                <span class="muted"> ({transfer ?? 'elected while there was no leader'})</span>
              </span>
              <Time at={since} />
            </li>
          ))}
      </ol>
    </div>
  );
}
