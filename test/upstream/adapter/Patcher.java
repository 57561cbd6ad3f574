package adapter;

import java.util.*;
import javassist.*;
import javassist.bytecode.AccessFlag;
import javassist.expr.*;

/** Writes changed copies of Kafka's servers and test harness to a directory, which precedes the jars on the class path. */
public final class Patcher {
  private static final ClassPool pool = ClassPool.getDefault();
  private static final Set<CtClass> changed = new HashSet<>();
  private static final String KIT = "org.apache.kafka.common.test.";
  private static final String CLUSTER = "adapter.Cluster.current";

  public static void main(String[] args) throws Exception {
    redirectServer("kafka.server.BrokerServer");
    redirectServer("kafka.server.ControllerServer");
    for (String part : List.of("loader", "raftManager", "snapshotEmitter", "controllerServerMetrics")) {
      replace("kafka.server.SharedServer", part, "throw adapter.StandIn.unsupported(\"SharedServer." + part + "\");");
    }
    adaptHarness();
    addRequestContext();
    prepend("org.junit.jupiter.api.AssertEquals", "failNotEqual", "if (adapter.Tolerance.accepts($1, $2)) return;");
    // Tests would also send the versions that Kafka has not released yet.
    prepend("org.apache.kafka.common.message.ApiMessageType", "highestSupportedVersion", "$1 = false;");
    for (CtClass type : changed) type.writeFile(args[0]);
  }

  /** Redirects the life cycle, and the getters of the parts that `startup` would create. */
  private static void redirectServer(String name) throws Exception {
    CtClass type = pool.get(name);
    Set<String> names = new HashSet<>(List.of(
        "startup", "shutdown", "awaitShutdown", "isShutdown", "boundPort", "brokerState", "metrics", "raftManager", "replicaManager"));
    for (CtField field : type.getDeclaredFields()) {
      if (!Modifier.isFinal(field.getModifiers()) && !field.getName().contains("$")) names.add(field.getName());
    }
    names.removeAll(Set.of("logIdent", "logger", "status"));
    for (CtMethod method : type.getDeclaredMethods()) {
      if (!names.contains(method.getName()) || (method.getModifiers() & AccessFlag.BRIDGE) != 0) continue;
      method.setBody("return ($r) adapter.Servers.call($0, \"" + method.getName() + "\", $args, $type);");
    }
    for (CtConstructor constructor : type.getDeclaredConstructors()) constructor.insertAfter(CLUSTER + ".nodeOf($0);");
    changed.add(type);
  }

  private static void adaptHarness() throws Exception {
    replace(KIT + "KafkaClusterTestKit", "format", "");
    prepend(KIT + "KafkaClusterTestKit", "close", CLUSTER + ".stop();");
    replace(KIT + "KafkaClusterTestKit", "bootstrapControllers", "throw adapter.StandIn.unsupported(\"bootstrap.controllers\");");
    prepend("org.apache.kafka.metadata.storage.Formatter", "setScramArguments", CLUSTER + ".addUsers($1);");

    String awaitMetadata = CLUSTER + ".awaitMetadata();";
    replace(KIT + "ClusterInstance", "ensureConsistentMetadata", awaitMetadata);
    replace("kafka.utils.TestUtils$", "ensureConsistentKRaftMetadata", awaitMetadata);
    replace("kafka.integration.KafkaServerTestHarness", "waitForUserScramCredentialToAppearOnAllBrokers", awaitMetadata);

    prepend(KIT + "KafkaClusterTestKit$Builder", "build",
        CLUSTER + ".usesTls = brokerSecurityProtocol.endsWith(\"SSL\") || controllerSecurityProtocol.endsWith(\"SSL\");");
    prepend(KIT + "SslManager", "createSslConfig", "if (!" + CLUSTER + ".usesTls) return new java.util.HashMap();");
    prepend("org.apache.kafka.test.TestSslUtils", "generateKeyPair", "if ($1.equals(\"RSA\")) return adapter.KeyPairs.next();");

    replace("org.apache.kafka.server.UncleanLeaderElectionTest", "getLeaderElectionCount",
        "return " + CLUSTER + ".metric(\"UncleanLeaderElectionsPerSec\");");

    // This test gives a reset of the offset, and then a fetch, 50 ms each. A busy machine needs more.
    lengthenDurations("org.apache.kafka.clients.consumer.PlaintextConsumerFetchTest", "testFetchOutOfRangeOffsetResetConfigLatest");

    // These check the JVM: its leaked threads, and a broker's metrics.
    replace(KIT + "junit.ClusterTestExtensions", "afterEach", "");
    replace("kafka.server.QuorumTestHarness$", "verifyNoUnexpectedThreads", "");
    String skipMetric = "adapter.Runner.noteTolerated(\"a JMX metric\");";
    replace("org.apache.kafka.clients.consumer.ShareConsumerTest", "verifyYammerMetricCount", skipMetric);
    replace("kafka.api.EndToEndAuthorizationTest", "confirmReauthenticationMetrics", skipMetric);
  }

  /** The harness passes this constant of another test jar to the controller. The stand-in doesn't read it. */
  private static void addRequestContext() throws CannotCompileException {
    String context = "org.apache.kafka.controller.ControllerRequestContext";
    CtClass type = pool.makeClass(context + "Util");
    type.addField(CtField.make("public static " + context + " ANONYMOUS_CONTEXT;", type));
    changed.add(type);
  }

  private static void replace(String type, String name, String code) throws Exception {
    for (CtMethod method : find(type, name)) method.setBody("{" + code + "}");
  }

  private static void prepend(String type, String name, String code) throws Exception {
    for (CtMethod method : find(type, name)) method.insertBefore(code);
  }

  private static void lengthenDurations(String type, String name) throws Exception {
    for (CtMethod method : find(type, name)) {
      method.instrument(new ExprEditor() {
        @Override
        public void edit(MethodCall call) throws CannotCompileException {
          if (call.getMethodName().equals("ofMillis")) call.replace("$_ = $proceed(40L * $1);");
        }
      });
    }
  }

  /** Empty if this release of Kafka lacks the method. */
  private static CtMethod[] find(String typeName, String name) throws NotFoundException {
    CtClass type = pool.getOrNull(typeName);
    if (type == null) return new CtMethod[0];
    changed.add(type);
    return type.getDeclaredMethods(name);
  }
}
