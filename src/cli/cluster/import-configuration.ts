import { writeFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { StartupError } from '../../common/errors/startup-error.ts';
import { readTextFile } from '../../common/platform/read-file.ts';
import { quoteForShell } from '../../common/shell-quote.ts';
import {
  completeConfiguration,
  joinXmlConfigurations,
  readXmlConfiguration,
} from '../../config/xml-configuration.ts';
import { print } from '../support/print.ts';

/** `gossip-raft config import FILE…`: merges per-server XML files into one JSON configuration. */
export function importConfiguration(
  files: readonly string[],
  { config }: { readonly config: string },
): void {
  const xmlConfigs = files.map(file => readXmlConfiguration(file, readTextFile(file)));
  for (const warning of xmlConfigs.flatMap(({ warnings }) => warnings)) {
    process.stderr.write(`${warning}\n`);
  }
  const mergedConfig = joinXmlConfigurations(xmlConfigs);
  completeConfiguration(mergedConfig, files);
  const path = resolve(config);
  try {
    writeFileSync(path, `${JSON.stringify(mergedConfig, null, 2)}\n`, { flag: 'wx' });
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    const reason =
      code === 'EEXIST' ? 'the file already exists' : `the file cannot be written (${code})`;
    throw new StartupError(`${path}: ${reason}; choose another path with --config FILE`);
  }
  const names = Object.keys(mergedConfig.nodes);
  print(`${path}: ${names.length} servers, ${names.join(', ')}`);
  print(`start a server with: gossip-raft server ${names[0]} --config ${quoteForShell(config)}`);
}
