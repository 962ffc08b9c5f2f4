import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { connect, type Socket } from 'node:net';
import type { Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { connect as connectTls } from 'node:tls';
import { DeploymentListener } from '../../../src/gateway/services/tcp-listener.ts';
import { splitTokenLine, type TokenPolicy } from '../../../src/gateway/services/token-line.ts';
import { CertificateAuthority } from '../../../src/security/issuing/certificate-authority.ts';
import { createRemovalRecord } from '../../../src/security/removal-record.ts';
import { createToken } from '../../../src/security/token.ts';
import type { Case } from '../../fixtures/cases.ts';
import { until } from '../../fixtures/until.ts';
import { agentCase, host } from './secured-agent.ts';

const n1 = { kind: 'server', name: 'n1' } as const;

/** Counts the agent's access checks instead of time, so that a slow machine cannot fail it. */
async function assertEnds(stream: Readable, cluster: { recheckCount: number }): Promise<void> {
  stream.resume();
  const hasEnded = (): boolean => stream.readableEnded || stream.destroyed;
  const countMax = cluster.recheckCount + 50;
  await until('the access checks', () => hasEnded() || cluster.recheckCount >= countMax);
  assert.ok(hasEnded(), 'the stream is open after 50 access checks');
}

async function assertEchoes(socket: Socket): Promise<void> {
  const payload = 'x'.repeat(300_000);
  assert.equal((await text(socket.end(payload))).length, payload.length);
}

/** Access control of the agent's two listeners. */
export const agentAccessCases: readonly Case[] = [
  agentCase(
    'opening a tunnel to an agent requires the server certificate of a member',
    'require',
    async ({ tunnel, overTls, token, files }) => {
      const removed = { kind: 'server', name: 'removed' } as const;
      await files.issue(removed);
      await assert.rejects(tunnel(overTls(removed)), /server certificate is required/);
      await assertEchoes(await tunnel(overTls(n1), { token: 'unused' }));
      const gateway = overTls({ kind: 'gateway', name: 'gateway' });
      await assert.rejects(tunnel(gateway), /server certificate is required/);
      await assert.rejects(tunnel(overTls()), /server certificate is required/);
      await assert.rejects(tunnel(overTls(), { token }), /server certificate is required/);
      await assert.rejects(tunnel(), /HTTP 400/);
      await assert.rejects(
        tunnel(overTls(n1), { node: 'n2' }),
        /names server n0, expected server n2/,
      );
    },
  ),
  agentCase(
    'revoking a certificate closes the agent tunnels opened with it',
    'require',
    async ({ tunnel, overTls, cluster }) => {
      const caller = overTls(n1);
      const socket = await tunnel(caller);
      cluster.revokedSerials.push(caller.tls?.own?.serial ?? '');
      await assertEnds(socket, cluster);
      await assert.rejects(tunnel(caller));
    },
  ),
  agentCase(
    "an agent refuses a member's certificate that was issued before a removal of its name",
    'require',
    async ({ tunnel, overTls, cluster }) => {
      const socket = await tunnel(overTls(n1));
      cluster.revokedSerials.push(createRemovalRecord('n1', Date.now() + 1000).serial);
      await assertEnds(socket, cluster);
      await assert.rejects(tunnel(overTls(n1)));
    },
  ),
  agentCase(
    'an agent rejects requests until it has contacted a server',
    'require',
    async agent => {
      await assert.rejects(agent.tunnel(agent.overTls(n1)), /not known yet/);
      assert.equal((await agent.follow(agent.overTls(), agent.token)).statusCode, 503);
    },
    { isClusterUp: false },
  ),
  agentCase('logs need a valid user token and end on revocation', 'require', async agent => {
    const { follow, overTls, token, cluster } = agent;
    assert.equal((await follow(overTls(n1))).statusCode, 401);
    assert.equal((await follow(overTls(), createToken().token)).statusCode, 401);
    const response = await follow(overTls(), token);
    assert.equal(response.statusCode, 200);
    cluster.tokens = [];
    await assertEnds(response, cluster);
  }),
  agentCase('the shared token works until the mode becomes require', 'off', async agent => {
    const { follow, tunnel, overTls, setMode, token } = agent;
    const plaintextTunnel = await tunnel();
    setMode('accept');
    await assertEchoes(await tunnel());
    await assert.rejects(tunnel(undefined, { token: 'wrong' }));
    assert.equal((await follow(undefined, undefined, { token })).statusCode, 403);
    const responses = [await follow(undefined, token), await follow(overTls())];
    for (const { statusCode } of responses) assert.equal(statusCode, 200);
    const mutualTlsTunnel = await tunnel(overTls(n1));
    const shared = [plaintextTunnel, await tunnel(overTls()), ...responses];
    setMode('require');
    await Promise.all(shared.map(stream => assertEnds(stream, agent.cluster)));
    await assertEchoes(mutualTlsTunnel);
  }),
  agentCase('an agent follows changes of its certificate and CAs', 'require', async agent => {
    const { files, credentials, tunnel, overTls } = agent;
    const oldCaller = overTls(n1);
    const nextCa = await CertificateAuthority.create('next');
    writeFileSync(files.caFile, nextCa.pem);
    for (const name of ['n0', 'n1']) {
      const { cert, key } = await nextCa.issue({ kind: 'server', name });
      writeFileSync(`${files.directory}/servers/${name}.pem`, cert);
      writeFileSync(`${files.directory}/servers/${name}.key`, key);
    }
    credentials.reload();
    await assertEchoes(await tunnel(overTls(n1)));
    const tls = oldCaller.tls && { ...oldCaller.tls, ca: nextCa.pem };
    await assert.rejects(tunnel({ ...oldCaller, tls }), /not signed by a trusted CA/);
  }),
  agentCase("the deployment port needs a user's token", 'require', async agent => {
    const { credentials, authorize, token, files, scope } = agent;
    const listener = await DeploymentListener.open({
      ...{ host, port: 0, token: 'shared', credentials, authorize, isComplete: () => true },
      handle: async (document, { userToken }) => [`${document} ${userToken === token}`],
    });
    scope.teardown(() => listener.close());
    const options = { host, port: listener.port, ca: files.ca };
    for (const dial of [() => connectTls(options), () => connect(options)]) {
      const send = (line: string) => text(dial().end(`${line}file`));
      assert.equal(await send(`token \ufeff${token}\r\n`), 'file true\n');
      assert.equal(await send(`token ${createToken().token}\n`), 'rejected: unknown token\n');
      for (const line of ['', 'token shared\n']) assert.match(await send(line), /user's token/);
    }
  }),
  {
    title:
      'the deployment port still restricts its clients when the security mode is below "require"',
    run: () => {
      const line = `token ${createToken().token}\n`;
      const split = (input: string, policy: Partial<TokenPolicy>): string => {
        const defaults = {
          mode: 'accept',
          host,
          sharedToken: undefined,
          isConfidential: true,
        } as const;
        const result = splitTokenLine(Buffer.from(`${input}file`), { ...defaults, ...policy });
        return typeof result === 'string' ? result : String(result.document);
      };
      assert.equal(split('', {}), 'file');
      assert.equal(split(line, {}), 'file');
      assert.equal(split('token shared\n', { sharedToken: 'shared' }), 'file');
      assert.match(split('', { sharedToken: 'shared' }), /first line/);
      assert.match(split('', { host: '0.0.0.0' }), /first line/);
      assert.match(split('token grt_cut\n', {}), /first line/);
      assert.match(split(line, { isConfidential: false }), /requires TLS/);
      assert.match(split(line, { mode: 'off' }), /security is off/);
    },
  },
];
