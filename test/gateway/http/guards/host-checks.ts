import { isAllowedHost } from '../../../../src/gateway/http/guards/host-check.ts';

const allowed = ['raft.example.com', 'Gateway'];
const accepted = [
  '127.0.0.1',
  '127.0.0.1:8000',
  '10.1.2.3:80',
  '[::1]:8000',
  '[fe80::1]',
  'localhost',
  'LocalHost:8000',
  'localhost.',
  'raft.example.com',
  'RAFT.example.com:443',
  'gateway:8000',
];
const rejected = [
  '',
  'evil.example',
  '127.0.0.1.evil.example',
  'raft.example.com.evil.example',
  'xraft.example.com',
  'localhost.evil.example',
  'localhost:8000:1',
  'localhost/x',
  'user@127.0.0.1',
  '127.0.0.1 evil',
  '0x7f.1',
  '2130706433',
  '::1',
  '[evil]',
  '[::1]evil:80',
];

/** Returns the first host that is wrongly accepted or rejected. */
export function checkHosts(): string | undefined {
  const misclassified =
    accepted.find(host => !isAllowedHost(host, allowed)) ??
    rejected.find(host => isAllowedHost(host, allowed));
  return misclassified === undefined
    ? undefined
    : `misclassified host ${JSON.stringify(misclassified)}`;
}
