import { Option } from 'commander';
import { parseHostArgument } from '../support/options.ts';

export const certificateHostOption = (parseHost = parseHostArgument): Option =>
  new Option(
    '--host <host>',
    'additional host name or IP address for HTTPS (repeatable)',
  ).argParser((text, hosts: readonly string[] | undefined) => [...(hosts ?? []), parseHost(text)]);

/** Also accepts a wildcard such as `*.example.com`. */
export const parseHostPattern = (text: string): string =>
  text.startsWith('*.') ? `*.${parseHostArgument(text.slice(2))}` : parseHostArgument(text);

export const caCertOption = (): Option =>
  new Option('--ca-cert <file>', 'use your own CA: its certificate and issuers up to the root');

export const caKeyOption = (help = 'private key of the CA (default: tls/ca.key)'): Option =>
  new Option('--ca-key <file>', help);
