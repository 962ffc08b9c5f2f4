#!/usr/bin/env node
import { createProgram } from './program.ts';
import { fail } from './support/fail.ts';

// Nobody reads the terminal any more; the log file and the work go on.
for (const stream of [process.stdout, process.stderr]) stream.on('error', () => undefined);

await createProgram().parseAsync().catch(fail);
