/** Marks the result in a child's output, which also holds the logs of servers that a check starts. */
const marker = 'RESULT ';

export function printResult(result: unknown): void {
  process.stdout.write(`\n${marker}${JSON.stringify(result)}\n`);
}

export function parseResult<Result>(output: string): Result {
  const line = output.split('\n').findLast(candidate => candidate.startsWith(marker));
  if (line === undefined) throw new Error(`no result in the output: ${output.slice(-300)}`);
  return JSON.parse(line.slice(marker.length));
}
