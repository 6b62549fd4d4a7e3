/** `spillway/relief`: relief nodes that store their sessions in a database of your choice. */
export type {
  OpenStore,
  ReliefStore,
  StoreResult,
  StoreStatus,
  StoreWrite,
} from "../store/relief-store.ts";
export { type StoreCheck, storeContract } from "./store-contract.ts";
