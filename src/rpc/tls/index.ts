export { Certificates, type Loaded, type TlsSource } from "./certificates.js";
export {
  type ClientTls,
  channelCredentials,
  connectSession,
  connects,
  identityOptions,
  type OnSocket,
  socketAddress,
} from "./connect.js";
export {
  explainServerError,
  isNotAdmitted,
  NO_RULE_TEXT,
  NOT_ADMITTED_TEXT,
  OTHER_SECRET_TEXT,
  PORT_FULL_TEXT,
} from "./explain.js";
export { askHttp, type HttpAnswer, type HttpRequest, openHttp } from "./http.js";
export { type Issued, issueAuthority, issueCertificate } from "./issue.js";
export { addOwnAddress, dialAddress } from "./own_addresses.js";
export { commonNames, isSignedBy, readPemTexts, type TlsFiles, type TlsNames } from "./pem.js";
export {
  acceptPortless,
  dialPortless,
  isPortless,
  listenPortless,
  newPortlessAddresses,
  PORTLESS_TARGET,
  type PortlessAddresses,
  routePortless,
} from "./portless.js";
export { authorityOf, newSecret, readSecrets, SERVER_NAME, type SecretSource } from "./secret.js";
