import type { ComponentChildren } from 'preact';
import { formatCount, formatRelativeTime, none, truncate } from '../model/format.ts';
import { clockMs } from '../state/environment.ts';
import { useStore } from '../state/store.ts';
import { Scroller } from './layout.tsx';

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

const nameLengthMax = 300;

/** Shows a user's text on one line, isolated so that its direction cannot affect its neighbours. */
export function Name({
  text,
  href,
}: {
  readonly text: string;
  readonly href?: string | undefined;
}) {
  const name = <bdi class="name">{truncate(text, nameLengthMax)}</bdi>;
  return href === undefined ? name : <a href={href}>{name}</a>;
}

/** Longer text takes the browser seconds to lay out. */
const codeLengthMax = 100_000;

export const Code = ({ label, text }: { readonly label: string; readonly text: string }) => (
  <>
    <Scroller label={label} class="code">
      <pre>{text === '' ? <i class="muted">empty</i> : truncate(text, codeLengthMax)}</pre>
    </Scroller>
    {text.length > codeLengthMax && (
      <p class="panel-note">
        Showing {formatCount(codeLengthMax)} of {formatCount(text.length)} characters.
      </p>
    )}
  </>
);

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
