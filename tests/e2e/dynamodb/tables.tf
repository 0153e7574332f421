# Tables as a team would declare them. The variable `changed` selects their second form.
terraform {
  required_providers {
    aws = { source = "registry.terraform.io/hashicorp/aws" }
  }
}

variable "endpoint" { type = string }
variable "changed" { type = bool }

provider "aws" {
  skip_credentials_validation = true
  skip_metadata_api_check     = true
  skip_requesting_account_id  = true
  endpoints { dynamodb = var.endpoint }
}

resource "aws_dynamodb_table" "smallest" {
  name         = "smallest"
  billing_mode = "PAY_PER_REQUEST"
  hash_key     = "id"

  attribute {
    name = "id"
    type = "S"
  }
}

resource "aws_dynamodb_table" "orders" {
  name                        = "prod-orders"
  billing_mode                = "PROVISIONED"
  read_capacity               = var.changed ? 20 : 5
  write_capacity              = 5
  hash_key                    = "customer"
  range_key                   = "id"
  stream_enabled              = true
  stream_view_type            = var.changed ? "KEYS_ONLY" : "NEW_AND_OLD_IMAGES"
  deletion_protection_enabled = !var.changed
  tags                        = var.changed ? { team = "billing" } : { team = "shop", stage = "prod" }

  dynamic "attribute" {
    for_each = ["customer", "id", "day", var.changed ? "product" : "status"]
    content {
      name = attribute.value
      type = "S"
    }
  }

  local_secondary_index {
    name            = "by-day"
    range_key       = "day"
    projection_type = "KEYS_ONLY"
  }

  global_secondary_index {
    name               = var.changed ? "by-product" : "by-status"
    projection_type    = "INCLUDE"
    non_key_attributes = ["total"]
    read_capacity      = 5
    write_capacity     = 5

    key_schema {
      attribute_name = var.changed ? "product" : "status"
      key_type       = "HASH"
    }
  }

  ttl {
    attribute_name = "expires"
    enabled        = !var.changed
  }

  point_in_time_recovery {
    enabled                 = true
    recovery_period_in_days = var.changed ? 14 : null
  }
}
