import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { execInContainer } from '../../../../src/orchestrator/drivers/container/container-exec.ts';
import { encodeFrame } from '../../../../src/orchestrator/exec/frames.ts';
import { testOnPosix } from '../../../fixtures/prerequisites.ts';

const test = testOnPosix('Unix sockets');

for (const moment of ['before', 'after']) {
  test(`a command's output survives unread input that is sent ${moment} its exit`, async t => {
    const folder = mkdtempSync(join(tmpdir(), 'gossip-raft-exec-'));
    t.teardown(() => rmSync(folder, { recursive: true }));
    const socketPath = join(folder, 'engine');
    const engine = createServer().listen(socketPath);
    t.teardown(() => engine.close());
    const container = { exec: async () => ({ id: 'one' }) };
    const starting = execInContainer({ socketPath } as never, container as never, {
      service: 'web',
      command: ['head'],
    });
    const [, socket] = await once(engine, 'upgrade');
    socket.write('HTTP/1.1 101 UPGRADED\r\nConnection: Upgrade\r\nUpgrade: tcp\r\n\r\n');
    const { stdin, output } = await starting;
    const send = () => new Promise(resolve => stdin.write(Buffer.alloc(4_000_000), resolve));
    const sending = moment === 'before' ? send() : undefined;
    socket.write(encodeFrame('stdout', Buffer.from('line')));
    socket.destroy();
    await (sending ?? send());
    let received = '';
    for await (const { data } of output) received += data;
    t.is(received, 'line');
  });
}
