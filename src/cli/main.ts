#!/usr/bin/env node
import { createProgram } from './program.ts';
import { takeEnvironmentToken } from './support/environment-token.ts';
import { fail } from './support/fail.ts';

// Keep running, and keep writing the log file, if the terminal or pipe is closed.
for (const stream of [process.stdout, process.stderr]) stream.on('error', () => undefined);

// Commands that use no token start child processes too, such as a server's agent.
takeEnvironmentToken();

await createProgram().parseAsync().catch(fail);
