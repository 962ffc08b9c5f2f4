import test from 'ava';
import {
  createInvitationSecret,
  deriveProof,
  formatInvitation,
  openJoinFiles,
  parseInvitation,
  sealJoinFiles,
} from '../../src/security/invitation.ts';

const secret = createInvitationSecret();

test('parseInvitation reads back a formatted invitation to join the cluster, and rejects every truncated copy of it', t => {
  const servers = [{ id: 'n0', host: '::1', port: 1 }];
  const invitation = { clusterName: 'zürich', servers, ca: 'CA', secret };
  const text = formatInvitation(invitation);
  t.deepEqual(parseInvitation(text), invitation);
  for (let length = 0; length < text.length; length += 1) {
    t.throws(() => parseInvitation(text.slice(0, length)), { name: 'StartupError' });
  }
});

test('the encrypted certificate, key and configuration for a joining server decrypt only with the invitation secret and only if unmodified', t => {
  const files = { name: 'n1', address: 'a:1', configuration: '{}', cert: 'CERT', key: 'PRIVATE' };
  const sealed = sealJoinFiles(secret, files);
  const error = { message: /cannot be decrypted/ };
  t.false(sealed.includes(files.key));
  t.deepEqual(openJoinFiles(secret, sealed), files);
  t.throws(() => openJoinFiles(deriveProof(secret), sealed), error);
  for (const [index, byte] of sealed.entries()) {
    t.throws(() => openJoinFiles(secret, Buffer.from(sealed.with(index, byte + 1))), error);
  }
});
