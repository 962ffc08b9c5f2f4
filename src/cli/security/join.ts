import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { createInterface } from 'node:readline';
import { ClusterClient } from '../../client/cluster-client.ts';
import { planVoting } from '../../client/write/change-members.ts';
import { toBuffer } from '../../common/codec/byte-string.ts';
import { StartupError } from '../../common/errors/startup-error.ts';
import { readAsciiFile } from '../../common/platform/read-file.ts';
import { quoteForShell } from '../../common/shell-quote.ts';
import { mebibyte, type NodeId } from '../../common/types.ts';
import { loadConfiguration } from '../../config/load-configuration.ts';
import {
  deriveProof,
  type Invitation,
  type JoinFiles,
  openJoinFiles,
  parseInvitation,
} from '../../security/invitation.ts';
import { assertAbsent, toKeyPairFiles, writeFiles } from '../../security/issuing/write-files.ts';
import { caFile } from '../../security/tls-files.ts';
import { commandTimeoutMs } from '../support/command-timeout.ts';
import { readInputLines } from '../support/input-lines.ts';
import { print } from '../support/print.ts';
import { runOperation } from '../support/run-operation.ts';
import { withClient } from '../support/with-client.ts';
import { configurationFileName } from './configuration-file.ts';

/**
 * `gossip-raft join`: sets up a new server from an invitation read from stdin. The invitation is
 * invalidated last, so an interrupted run can be repeated.
 */
export async function joinCluster({ dir }: { readonly dir: string }): Promise<void> {
  const invitation = parseInvitation(await readSecretLine());
  const { name, address, configuration, ...pair } = await fetchJoinFiles(invitation);
  const identity = { kind: 'server', name } as const;
  const configPath = resolve(dir, configurationFileName);
  const tlsDirectory = resolve(dir, 'tls');
  const files = [
    { path: caFile(tlsDirectory), content: invitation.ca },
    ...toKeyPairFiles(tlsDirectory, identity, pair),
    { path: configPath, content: configuration },
  ].filter(({ path, content }) => !existsSync(path) || readAsciiFile(path) !== content);
  assertAbsent(files);
  writeFiles(files);
  const id = name as NodeId;
  const { voter } = loadConfiguration(configPath).nodes[name] ?? {};
  const addSelfToCluster = async (client: ClusterClient): Promise<void> => {
    await client.changeMembers(
      [{ type: 'put', id, address }, ...planVoting(id, voter)],
      commandTimeoutMs,
    );
    await runOperation(client, { op: 'auth.removeInvitation', name });
  };
  await withClient({ config: configPath }, addSelfToCluster, { identity });
  const role = voter === false ? 'non-voter' : 'voter';
  print(`${name} was added at ${address}. It becomes a ${role} after you start it:`);
  print(`  gossip-raft server ${name} --config ${quoteForShell(configPath)}`);
}

/** Reads the first non-empty line of stdin. A terminal does not echo it. */
async function readSecretLine(): Promise<string> {
  const terminal = process.stdin.isTTY
    ? createInterface({ input: process.stdin, terminal: true })
    : undefined;
  if (terminal) process.stderr.write('Paste the invitation and press Enter (it is not shown).\n');
  try {
    for await (const line of terminal ?? readInputLines()) {
      const text = line.toString().trim();
      if (text !== '') return text;
    }
    return '';
  } finally {
    terminal?.close();
  }
}

async function fetchJoinFiles({
  clusterName,
  servers,
  ca,
  secret,
}: Invitation): Promise<JoinFiles> {
  const client = new ClusterClient({
    clusterName,
    servers,
    connectsAtOnce: false,
    pendingMaxBytes: mebibyte,
    stallMs: commandTimeoutMs,
    security: { ca },
  });
  try {
    const query = { proofHash: deriveProof(secret) };
    const { answer } = await client.query(
      'auth.invitation',
      query,
      { consistency: 'quorum' },
      commandTimeoutMs,
    );
    if (answer.found !== undefined) return openJoinFiles(secret, toBuffer(answer.found.sealed));
    throw new StartupError(
      'the invitation has expired, or was used, replaced or cancelled; create a new one with ' +
        '"gossip-raft member invite"',
    );
  } finally {
    client.close();
  }
}
