import type { ComponentChildren } from 'preact';
import { formatCount, formatRelativeTime, none } from '../model/format.ts';
import { clockMs } from '../state/environment.ts';
import { useStore } from '../state/store.ts';

export type Tone = 'good' | 'warn' | 'bad' | 'accent' | 'neutral';

export const Badge = (props: { readonly tone: Tone; readonly children: ComponentChildren }) => (
  <span class={`badge ${props.tone}`}>{props.children}</span>
);

const statesByTone: Readonly<Record<Tone, readonly string[]>> = {
  good: ['done', 'healthy', 'open', 'put', 'live', 'used', 'completed'],
  warn: [
    'failed',
    'failing',
    'paused',
    'pending',
    'unhealthy',
    'draining',
    'cordoned',
    'overdue',
    'degraded',
    'no leader',
  ],
  bad: ['dead', 'lost', 'delete', 'stopped', 'crashing', 'unplaced', 'overtaken', 'stuck'],
  accent: ['claimed', 'busy', 'starting', 'running', 'moving', 'deleting', 'updating'],
  neutral: [],
};

/** Shows the state of a job, worker, instance, node or stream. */
export function StateBadge({ state }: { readonly state: string }) {
  const tones = Object.keys(statesByTone) as Tone[];
  const tone = tones.find(candidate => statesByTone[candidate].includes(state));
  return <Badge tone={tone ?? 'neutral'}>{state}</Badge>;
}

/** Shows an ISO 8601 date relative to now. */
export function Time({ at }: { readonly at: string | null }) {
  useStore(clockMs);
  if (at === null) return <>{none}</>;
  return (
    <time dateTime={at} title={new Date(at).toLocaleString()}>
      {formatRelativeTime(Date.parse(at), Date.now())}
    </time>
  );
}

/** Shows a count, de-emphasizing zero. */
export const Count = ({ value }: { readonly value: number | null }) => (
  <span class={value ? undefined : 'muted'}>{formatCount(value)}</span>
);

const meterWarning = 0.8;
const meterCritical = 0.95;

export function Meter({ fraction }: { readonly fraction: number }) {
  const warningTone = fraction >= meterCritical ? 'bad' : 'warn';
  return (
    <span class={`meter ${fraction >= meterWarning ? warningTone : 'accent'}`}>
      <span>{Math.round(100 * fraction)}%</span>
      <span class="meter-track">
        <span style={{ width: `${Math.min(100, 100 * fraction)}%` }} />
      </span>
    </span>
  );
}
