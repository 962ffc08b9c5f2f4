import { StartupError } from '../../common/errors/startup-error.ts';
import { reportOf } from '../../logging/log-report.ts';
import { readText } from '../support/read-text.ts';

/** `gossip-raft loganalyze FILE…`: what the logs of servers say of a run. */
export function loganalyze(files: readonly string[]): void {
  const report = reportOf(files.map(readText).join('\n'));
  if (report === undefined) {
    throw new StartupError(`there is no line of a server in ${files.join(', ')}`);
  }
  process.stdout.write(report);
}
