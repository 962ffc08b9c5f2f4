import { findChecks } from './checker.ts';
import { type Suite, suites } from './checkers.ts';
import { printResult } from './child-result.ts';

/*
 * Runs as a child process inside an unmutated build. Of the checks named in its arguments, it runs
 * those that belong to one suite, and prints a message or null for each.
 */

const [suite, ...names] = process.argv.slice(2);
const { checkers } = await suites[suite as Suite]();
const verdicts: [name: string, failure: string | null][] = [];
for (const { name, run } of await findChecks(checkers, names)) {
  verdicts.push([name, (await (async () => run())().catch(String)) ?? null]);
}
printResult(verdicts);
