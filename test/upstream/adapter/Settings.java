package adapter;

import static java.util.stream.Collectors.joining;

import java.net.InetAddress;
import java.util.*;
import java.util.stream.Stream;
import org.apache.kafka.common.config.types.Password;
import org.apache.kafka.common.security.auth.*;

/**
 * A node's settings: those of the test, with real ports, and two changes.
 *
 * Many tests of permissions name their users with a Java principal builder, which Rookery cannot run. So a plaintext
 * listener gets a proxy that logs in as the builder's user, and a TLS listener gets mapping rules.
 *
 * A secured broker gets a listener on which the adapter is a super user.
 */
final class Settings {
  record Proxy(int port, int nodePort, String user) {}

  private static final String ADAPTER = "ADAPTER";
  /** Values of ssl.principal.mapping.rules that give the same users as these principal builders. */
  private static final Map<String, String> MAPPING_RULES = Map.of(
      "kafka.api.SslEndToEndAuthorizationTest$TestPrincipalBuilder",
      "RULE:^(O=A server,.*|.*,CN=super-user)$/server/,DEFAULT");

  final Map<String, String> values = new TreeMap<>();
  /** The ports for clients, by listener name. */
  final Map<String, Integer> ports = new LinkedHashMap<>();
  final List<Proxy> proxies = new ArrayList<>();
  int adapterPort;
  /** Null if the adapter needs no login. */
  String adapterUser;

  private final Node node;
  private final List<String> controllerListeners;
  private final Map<String, String> protocols = new TreeMap<>();
  private final List<String> listeners = new ArrayList<>();
  private final List<String> advertised = new ArrayList<>();

  Settings(Node node) throws ReflectiveOperationException {
    this.node = node;
    node.config().originals().forEach((key, value) -> {
      // ProducerFailureHandlingTest has a setting's description in place of its key. Kafka ignores that.
      if (value != null && !key.contains(" ")) values.put(key, textOf(value));
    });
    controllerListeners = List.of(values.get("controller.listener.names").split(","));
    node.config().effectiveListenerSecurityProtocolMap()
        .forEach((name, protocol) -> protocols.put(name.value(), protocol.name));

    values.put("cluster.id", node.shared.clusterId());
    values.put("allow.open.controller.listener", "true");
    values.remove("controller.quorum.bootstrap.servers");
    values.put("controller.quorum.voters", node.cluster.nodes(Node::isController).stream()
        .map(voter -> voter.id + "@localhost:" + node.cluster.portOf(voter.id, controllerListeners.get(0)))
        .distinct().collect(joining(",")));

    String principalBuilder = values.remove("principal.builder.class");
    for (String listener : values.get("listeners").split(",")) addListener(listener.trim(), principalBuilder);
    if (hasAuthorizer()) values.merge("super.users", "User:adapter", (others, own) -> others + ";" + own);
    if (node.isBroker() && (hasAuthorizer() || adapterPort == 0)) addAdapterListener();

    values.put("listeners", String.join(",", listeners));
    boolean wasAdvertised = values.remove("advertised.listeners") != null;
    if (node.isBroker() && (wasAdvertised || !proxies.isEmpty())) {
      values.put("advertised.listeners", String.join(",", advertised));
    }
  }

  boolean hasAuthorizer() {
    return !values.getOrDefault("authorizer.class.name", "").isEmpty();
  }

  List<String> directories() {
    return Stream.of("log.dir", "log.dirs", "metadata.log.dir").filter(values::containsKey)
        .flatMap(key -> Stream.of(values.get(key).split(","))).toList();
  }

  private void addListener(String listener, String principalBuilder) throws ReflectiveOperationException {
    String name = listener.substring(0, listener.indexOf(':')).toUpperCase();
    boolean isForClients = !controllerListeners.contains(name);
    int given = Integer.parseInt(listener.substring(listener.lastIndexOf(':') + 1));
    int port = isForClients && given > 0 ? given : node.cluster.portOf(node.id, name);
    int nodePort = port;
    if (isForClients && protocols.get(name).equals("PLAINTEXT")) {
      if (principalBuilder == null) adapterPort = port;
      else {
        String user = userOf(principalBuilder, name);
        nodePort = node.cluster.portOf(node.id, name + " behind its proxy");
        proxies.add(new Proxy(port, nodePort, user));
        requireLogin(name, user);
      }
    } else if (isForClients && principalBuilder != null) {
      if (!MAPPING_RULES.containsKey(principalBuilder)) throw StandIn.unsupported(principalBuilder);
      values.put("ssl.principal.mapping.rules", MAPPING_RULES.get(principalBuilder));
    }
    ports.put(name, port);
    listeners.add(name + "://localhost:" + nodePort);
    if (isForClients) advertised.add(name + "://localhost:" + port);
  }

  private void addAdapterListener() {
    adapterUser = "adapter";
    adapterPort = node.cluster.portOf(node.id, ADAPTER);
    requireLogin(ADAPTER, adapterUser);
    listeners.add(ADAPTER + "://localhost:" + adapterPort);
    advertised.add(ADAPTER + "://localhost:" + adapterPort);
    if (proxies.isEmpty()) return;
    // A broker would try to log in at a proxy, which has done so already.
    values.remove("security.inter.broker.protocol");
    values.put("inter.broker.listener.name", ADAPTER);
    values.put("sasl.mechanism.inter.broker.protocol", "PLAIN");
  }

  private void requireLogin(String listener, String user) {
    protocols.put(listener, "SASL_PLAINTEXT");
    values.put("listener.security.protocol.map",
        protocols.entrySet().stream().map(each -> each.getKey() + ":" + each.getValue()).collect(joining(",")));
    String prefix = "listener.name." + listener.toLowerCase();
    String options = "username=\"%1$s\" password=\"%2$s\" user_%1$s=\"%2$s\"".formatted(user, Connection.PASSWORD);
    values.put(prefix + ".sasl.enabled.mechanisms", "PLAIN");
    values.put(prefix + ".plain.sasl.jaas.config",
        "org.apache.kafka.common.security.plain.PlainLoginModule required " + options + ";");
  }

  private static String userOf(String principalBuilder, String listener) throws ReflectiveOperationException {
    var constructor = Class.forName(principalBuilder).getDeclaredConstructor();
    constructor.setAccessible(true);
    var context = new PlaintextAuthenticationContext(InetAddress.getLoopbackAddress(), listener);
    return ((KafkaPrincipalBuilder) constructor.newInstance()).build(context).getName();
  }

  private static String textOf(Object value) {
    if (value instanceof Password password) return password.value();
    if (value instanceof Class<?> type) return type.getName();
    if (value instanceof Collection<?> list) return list.stream().map(String::valueOf).collect(joining(","));
    return value.toString();
  }
}
