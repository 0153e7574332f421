<!-- The collectors that test_collectors.py runs, and Jolokia's agent for a real Cassandra. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>helenus</groupId>
  <artifactId>collectors</artifactId>
  <version>1</version>
  <dependencies>
    <dependency>
      <groupId>org.jolokia</groupId>
      <artifactId>jolokia-client-jmx-adapter</artifactId>
      <version>2.1.2</version>
    </dependency>
    <dependency>
      <groupId>io.prometheus.jmx</groupId>
      <artifactId>jmx_prometheus_httpserver</artifactId>
      <version>0.20.0</version>
    </dependency>
    <dependency>
      <groupId>com.datadoghq</groupId>
      <artifactId>jmxfetch</artifactId>
      <version>0.32.0</version>
      <exclusions>
        <!-- Java has had no tools.jar since version 9. -->
        <exclusion><groupId>*</groupId><artifactId>tools</artifactId></exclusion>
      </exclusions>
    </dependency>
    <dependency>
      <groupId>org.jolokia</groupId>
      <artifactId>jolokia-jvm</artifactId>
      <version>1.7.2</version>
      <exclusions>
        <exclusion><groupId>*</groupId><artifactId>*</artifactId></exclusion>
      </exclusions>
    </dependency>
  </dependencies>
</project>
