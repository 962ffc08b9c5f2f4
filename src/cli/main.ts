#!/usr/bin/env node
import { createProgram } from './program.ts';
import { fail } from './support/fail.ts';

// Keep running, and keep writing the log file, if the terminal or pipe is closed.
for (const stream of [process.stdout, process.stderr]) stream.on('error', () => undefined);

await createProgram().parseAsync().catch(fail);
