import { cliAccessCases } from '../../cli/access-cases.ts';
import { execCases } from '../../orchestrator/exec/exec-cases.ts';
import { agentAccessCases } from '../../orchestrator/proxy/agent-access-cases.ts';
import { listenCases } from '../../security/listen-cases.ts';
import { ownerCases } from '../../security/owner-cases.ts';
import { allowListCases } from '../../server/services/allow-list-cases.ts';
import type { Checker } from '../checker.ts';

export const checkers: readonly Checker[] = [
  {
    name: 'agent and CLI access',
    focus: 'agentAccess',
    cases: () => [
      ...cliAccessCases,
      ...agentAccessCases,
      ...allowListCases,
      ...execCases,
      ...listenCases,
      ...ownerCases,
    ],
  },
];
