import { addActionTests } from './action-cases.ts';
import { consoleSuite } from './console-suite.ts';
import { addStoredTests } from './stored-cases.ts';

const suite = consoleSuite(1, '--workloads');

addActionTests(suite);
addStoredTests(suite);
