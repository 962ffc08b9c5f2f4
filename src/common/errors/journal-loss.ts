import { type Advice, ClusterError } from './cluster-error.ts';

/** The options of a read with which a reader of the journal can continue after a loss. */
export const lossOptions = ['after', 'allowTruncated', 'asOf'] as const;
export type LossOption = (typeof lossOptions)[number];

/** How an interface tells its user to pass each of those options that it has. */
export type LossRemedies = { readonly [Option in LossOption]?: string };

const apiRemedies: Required<LossRemedies> = {
  after: 'pass "after" to continue from a snapshot',
  allowTruncated: 'pass "allowTruncated" to read all that remains',
  asOf: `pass the previous page's "asOf" to accept only the streams deleted before that page`,
};

export const describeLostRange = (first: number, last: number): string =>
  `entries ${first} to ${last} were declared lost`;

/** Returns the problem, followed by the remedies of its options. It skips those of a newer release. */
export function formatAdvice({ problem, options }: Advice, remedies: LossRemedies): string {
  const texts = lossOptions.flatMap(option => (options.includes(option) && remedies[option]) || []);
  return texts.length === 0 ? problem : `${problem}; ${texts.join(', or ')}`;
}

/** Creates the error `forgotten`, with a message that advises the options of the API. */
export function createLossError(advice: Advice, oldest?: number): ClusterError {
  const message = formatAdvice(advice, apiRemedies);
  return new ClusterError('forgotten', message, {
    oldest,
    advice: advice.options.length === 0 ? undefined : advice,
  });
}
