import type { TrimBody, TrimRequest } from '../../api/journal/trim.ts';
import { isAccessError } from '../../common/errors/cluster-error.ts';
import { findLongest } from '../../machines/journal/groups.ts';
import type { Api } from '../support/api.ts';
import { formatAge } from './retention-text.ts';

/* Finds the entries that a trim or a rule would delete although the command does not name them. */

/** The trim runs a little later than its preview, when more entries have reached its age. */
const previewMarginMs = 60_000;

/** Returns the result of a dry run, or nothing if the trim would delete no entry. */
export async function findEntries(api: Api, request: TrimRequest): Promise<TrimBody | undefined> {
  const body = { ...request, dryRun: true };
  const found = await api.call('POST /v1/entries/trim', { body, expects: 'trimmed' });
  return found.trimmed > 0 || found.more ? found : undefined;
}

/** Describes each loss of a trim that its options do not name. */
export async function listTrimLosses(api: Api, request: TrimRequest): Promise<string[]> {
  const { prefix } = request;
  return [
    prefix && (await describeOtherNames(api, prefix, '; for one stream, pass --stream')),
    await describeKeptEntries(api, request),
  ].filter(loss => loss !== undefined);
}

export const endsInsideName = (prefix: string): boolean => /[\p{L}\p{N}]$/u.test(prefix);

/** A prefix is plain text, so `customers/17` also covers `customers/170`. */
export async function describeOtherNames(
  api: Api,
  prefix: string,
  otherAdvice = '',
): Promise<string | undefined> {
  if (!endsInsideName(prefix)) return undefined;
  const advice = `for only the streams below that name, write "${prefix}/"${otherAdvice}`;
  try {
    // The other names lie before and after those with a slash, which the character "0" follows.
    for (const start of [undefined, `${prefix}0`]) {
      const query = { prefix, start, limit: 2 };
      const { streams } = await api.call('GET /v1/streams', { query, expects: 'streams' });
      const other = streams.find(({ name }) => !`${name}/`.startsWith(`${prefix}/`));
      if (other) return `"${prefix}" also covers other names, such as "${other.name}" (${advice})`;
    }
    return undefined;
  } catch (error) {
    if (!isAccessError(error)) throw error;
    return `"${prefix}" may cover other names, which your token cannot list (${advice})`;
  }
}

/** A trim names the entries of a rule only if its stream or prefix lies within that of a rule. */
async function describeKeptEntries(
  api: Api,
  { stream, prefix = '', before, olderThanMs }: TrimRequest,
): Promise<string | undefined> {
  if (stream !== undefined) return undefined;
  const { rules } = await api.call('GET /v1/retention', { expects: 'rules' });
  if (findLongest(rules, prefix) !== undefined) return undefined;
  const range = { before, olderThanMs: olderThanMs && Math.max(1, olderThanMs - previewMarginMs) };
  for (const rule of rules) {
    const mayKeep = rule.prefix.startsWith(prefix) && rule.max_age_ms > (olderThanMs ?? 0);
    if (mayKeep && (await findEntries(api, { ...range, prefix: rule.prefix })))
      return `this trim also deletes entries that the rule for "${rule.prefix}" keeps for ${formatAge(rule.max_age_ms)} (to spare them, pass a --prefix that leaves them out)`;
  }
  return undefined;
}
