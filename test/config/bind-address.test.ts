import test from 'ava';
import { resolveListenAddress, resolveLocalAddress } from '../../src/config/bind-address.ts';
import { readServerSettings } from '../../src/config/environment.ts';

const parse = (text: string) =>
  readServerSettings('missing/c.json', { GOSSIP_RAFT_BIND: text }).bind;

test('GOSSIP_RAFT_BIND accepts HOST or HOST:PORT and rejects a bare port, an out-of-range port or an invalid host', t => {
  t.deepEqual(parse('::'), { host: '::' });
  t.deepEqual(parse('[::1]:7000'), { host: '::1', port: 7000 });
  for (const text of ['7000', '0.0.0.0:70000', 'a b']) {
    t.throws(() => parse(text), { message: /GOSSIP_RAFT_BIND is .*expected HOST or HOST:PORT/ });
  }
});

test('a server bound to 0.0.0.0 listens on its advertised port, and clients on the same machine connect to 127.0.0.1', t => {
  const advertised = { host: 'raft.example.com', port: 7051 };
  const bind = { host: '0.0.0.0' };
  t.deepEqual(resolveListenAddress(advertised, bind), { host: '0.0.0.0', port: 7051 });
  t.deepEqual(resolveLocalAddress(advertised, bind), { host: '127.0.0.1', port: 7051 });
});
