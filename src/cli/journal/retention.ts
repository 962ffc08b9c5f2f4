import { StartupError } from '../../common/errors/startup-error.ts';
import type { ClientOptions } from '../support/access.ts';
import { formatRow, printNotice, printResult } from '../support/print.ts';
import { withJournal } from './journal.ts';

/* `gossip-raft retention`: the rules by which the leader trims prefixes. */

const units = [
  ['d', 86_400_000],
  ['h', 3_600_000],
  ['m', 60_000],
] as const;

/** Formats an age exactly, as `retention set` takes it. */
function formatAge(ageMs: number): string {
  const [unit, unitMs] = units.find(([, unitMs]) => ageMs % unitMs === 0) ?? ['s', 1000];
  return `${ageMs / unitMs}${unit}`;
}

export const listRules = (options: ClientOptions): Promise<void> =>
  withJournal(options, async api => {
    const { rules } = await api.call('GET /v1/retention', { expects: 'rules' });
    for (const rule of rules)
      printResult(options, rule, formatRow(rule.prefix, formatAge(rule.max_age_ms)));
    if (rules.length === 0) printNotice('the journal has no retention rules');
  });

export const setRule = (prefix: string, maxAgeMs: number, options: ClientOptions): Promise<void> =>
  withJournal(options, async api => {
    await api.call('PUT /v1/retention', { body: { prefix, maxAgeMs }, expects: 'existed' });
    const text = `the streams that start with "${prefix}" now keep their entries for ${formatAge(maxAgeMs)}`;
    printResult(options, { prefix, max_age_ms: maxAgeMs }, text);
  });

export const removeRule = (prefix: string, options: ClientOptions): Promise<void> =>
  withJournal(options, async api => {
    const { existed } = await api.call('DELETE /v1/retention', {
      query: { prefix },
      expects: 'existed',
    });
    if (!existed)
      throw new StartupError(`"${prefix}" has no rule; see "gossip-raft retention list"`);
    printResult(options, { prefix }, `removed the rule for "${prefix}"`);
  });
