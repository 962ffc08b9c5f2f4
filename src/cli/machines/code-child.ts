import { writeSync } from 'node:fs';
import { Socket } from 'node:net';
import { inspect } from 'node:util';
import type { CodeRequest } from '../../host/custom/isolation/protocol.ts';
import { TaskServer } from '../../host/custom/isolation/task-server.ts';
import { containRejections } from '../../server/core/contain-rejections.ts';
import { runWithin } from '../../server/core/run-within.ts';
import { disablePretenuring } from '../startup/v8-flags.ts';
import { type ChildSetup, lineTags, readLines, requestFd, responseFd } from './code-pipes.ts';
import { loadMachines } from './load-machines.ts';

/* The code process: it loads the `--machine` files of a server and runs their functions. */

/** Writes synchronously, so that the line arrives even if the next call crashes the process. */
function writeLine(line: string): void {
  const bytes = Buffer.from(`${line}\n`);
  for (let offset = 0; offset < bytes.length;) offset += writeSync(responseFd, bytes, offset);
}

function exitAfter(error: unknown): never {
  if ((error as NodeJS.ErrnoException).code !== 'EPIPE') console.error(error);
  process.exit(1);
}

// Signals to the process group are for the server, which finishes its requests first.
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGUSR1'])
  process.on(signal, () => undefined);
process.on('uncaughtException', error =>
  process.emitWarning(`the code of a state machine threw outside a call: ${inspect(error)}`),
);
disablePretenuring();

const { files, argv } = JSON.parse(process.argv[2] ?? '') as ChildSetup;
process.argv = [...argv];
const definitions = await loadMachines(files).catch(exitAfter);
const server = new TaskServer({
  definitions: definitions.map(containRejections),
  runWithin,
  slice(maxMs) {
    const endMs = performance.now() + maxMs;
    return () => performance.now() >= endMs;
  },
  onCall: position => writeLine(lineTags.call + JSON.stringify(position)),
  onExtended: limitMs => writeLine(lineTags.extended + limitMs),
});

const requests = new Socket({ fd: requestFd, writable: false });
readLines(requests, line => {
  try {
    writeLine(lineTags.response + JSON.stringify(server.handle(JSON.parse(line) as CodeRequest)));
  } catch (error) {
    exitAfter(error);
  }
});
// The server has ended.
for (const event of ['error', 'close']) requests.on(event, () => process.exit(0));
