#!/usr/bin/env node
/* This file has no static imports, so that an old Node.js gets as far as the message. */

const majorVersionMin = 26;

if (Number.parseInt(process.versions.node, 10) >= majorVersionMin) {
  await import('./load-cli.ts');
} else {
  process.stderr.write(
    `gossip-raft: Node.js ${process.versions.node} is too old; install Node.js ${majorVersionMin} or later\n`,
  );
  process.exitCode = 1;
}
