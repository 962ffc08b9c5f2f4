import { testRollingUpgrade } from './rolling-upgrade.ts';

testRollingUpgrade('0.4.0');
