/** Explains the `kept_failures` of a retry. `formatRemedy` says how to retry from a step. */
export function describeKeptFailures(
  id: string,
  steps: readonly string[],
  formatRemedy: (step: string) => string,
): string {
  const names = steps.map(name => JSON.stringify(name));
  return (
    `job ${id} was requeued, but these steps stay failed, because later steps may have undone its work: ` +
    `${names.join(', ')}. If it fails again and they are safe to repeat, ${formatRemedy(steps[0] ?? '')}`
  );
}
