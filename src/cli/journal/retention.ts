import { StartupError } from '../../common/errors/startup-error.ts';
import type { ClientOptions } from '../support/access.ts';
import { formatRow, printNotice, printResult } from '../support/print.ts';
import { withJournal } from './journal.ts';
import { describeTrim, warnOfPattern } from './trim.ts';

/* `gossip-raft retention`: the rules by which the leader trims prefixes. */

const units = [
  ['day', 86_400_000],
  ['hour', 3_600_000],
  ['minute', 60_000],
] as const;

/** Spells out the unit, because "m" could be taken for months. */
function formatAge(ageMs: number): string {
  const [unit, unitMs] = units.find(([, unitMs]) => ageMs % unitMs === 0) ?? ['second', 1000];
  return `${ageMs / unitMs} ${unit}${ageMs === unitMs ? '' : 's'}`;
}

export const listRules = (options: ClientOptions): Promise<void> =>
  withJournal(options, async api => {
    const { rules } = await api.call('GET /v1/retention', { expects: 'rules' });
    for (const rule of rules)
      printResult(options, rule, formatRow(rule.prefix, formatAge(rule.max_age_ms)));
    if (rules.length === 0) printNotice('the journal has no retention rules');
  });

export const setRule = (
  prefix: string,
  maxAgeMs: number,
  options: ClientOptions & { readonly yes?: boolean },
): Promise<void> =>
  withJournal(options, async api => {
    const preview = { prefix, olderThanMs: maxAgeMs, dryRun: true };
    const due = await api.call('POST /v1/entries/trim', { body: preview, expects: 'trimmed' });
    const { rules } = await api.call('GET /v1/retention', { expects: 'rules' });
    const isStricter = !rules.some(rule => rule.prefix === prefix && rule.max_age_ms <= maxAgeMs);
    if (due.trimmed > 0 && isStricter && options.yes !== true) {
      throw new StartupError(
        `an age of ${formatAge(maxAgeMs)} ${describeTrim(preview, due)} at once; nothing was changed. To accept that, pass --yes`,
      );
    }
    warnOfPattern({ prefix });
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
