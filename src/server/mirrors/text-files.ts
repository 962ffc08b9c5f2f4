import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { getNodeNumber } from '../../common/events/dump-messages.ts';
import { rmSync } from '../../common/platform/held-files.ts';

/** The current, rotated and preserved text records that hold client data. */
const recordNamePattern = /^(logs|dump)(\.1|\.diverged|\.before(\.\d+)?)?\.txt$/;

/**
 * Returns the name of a server's `logs_node_N` directory. N is the digits in the server's ID, or
 * the full ID if a server listed earlier has the same digits.
 */
export function mirrorDirectoryName(options: {
  readonly self: string;
  readonly servers?: readonly string[];
}): string {
  const { self, servers = [] } = options;
  const firstWithSameNumber =
    servers.find(server => getNodeNumber(server) === getNodeNumber(self)) ?? self;
  return `logs_node_${firstWithSameNumber === self ? getNodeNumber(self) : self}`;
}

/** Deletes the text records that hold client data from a `logs_node_N` directory, if it exists. */
export function deleteTextRecords(directory: string): void {
  const names = existsSync(directory) ? readdirSync(directory) : [];
  for (const name of names) if (recordNamePattern.test(name)) rmSync(join(directory, name));
}
